# The number of edges follows the load. A removed edge is shut down, which drains it: its clients move to other nodes.

locals {
  edges = local.region.edges == null ? {} : { edges = local.region.edges }
}

resource "google_compute_instance_template" "edge" {
  for_each = local.edges

  name_prefix  = "${substr(local.prefix, 0, 32)}-"
  region       = local.location
  machine_type = local.size
  tags         = [local.prefix]
  labels       = local.labels
  metadata     = { user-data = var.mesh.user_data["${var.region}-edges"] }

  disk {
    source_image = local.image
    boot         = true
    auto_delete  = true
    disk_size_gb = 16
    disk_type    = "hyperdisk-balanced"
  }
  network_interface {
    subnetwork = google_compute_subnetwork.this.id
    stack_type = "IPV4_IPV6"
    nic_type   = "GVNIC"
    access_config {
      network_tier = "PREMIUM"
    }
    ipv6_access_config {
      network_tier = "PREMIUM"
    }
  }
  service_account {
    email  = google_service_account.node["member"].email
    scopes = ["cloud-platform"]
  }

  # New edges get a release only once the nodes run it.
  depends_on = [terraform_data.rollout]

  lifecycle {
    create_before_destroy = true
  }
}

# Edges that do not answer /healthz are replaced. Readiness only decides about new clients.
resource "google_compute_health_check" "edge" {
  for_each = local.edges

  name                = "${local.prefix}-edge"
  check_interval_sec  = 10
  timeout_sec         = 5
  unhealthy_threshold = 6

  dynamic "https_health_check" {
    for_each = var.mesh.dns.ready.tls ? [1] : []
    content {
      port         = var.mesh.dns.ready.port
      request_path = "/healthz"
    }
  }
  dynamic "http_health_check" {
    for_each = var.mesh.dns.ready.tls ? [] : [1]
    content {
      port         = var.mesh.dns.ready.port
      request_path = "/healthz"
    }
  }
}

resource "google_compute_region_instance_group_manager" "edge" {
  for_each = local.edges

  name                      = "${local.prefix}-edge"
  region                    = local.location
  base_instance_name        = "${local.prefix}-edge"
  distribution_policy_zones = local.zones

  version {
    instance_template = google_compute_instance_template.edge[each.key].id
  }
  auto_healing_policies {
    health_check      = google_compute_health_check.edge[each.key].id
    initial_delay_sec = 600
  }
  # A new template applies to new machines only. Running machines have calls, so neither a template nor unbalanced zones replace them.
  update_policy {
    type                         = "OPPORTUNISTIC"
    instance_redistribution_type = "NONE"
    minimal_action               = "REPLACE"
    max_surge_fixed              = length(local.zones)
    max_unavailable_fixed        = 0
  }

  depends_on = [google_secret_manager_secret_version.secret, google_secret_manager_secret_iam_member.reader]
}

resource "google_compute_region_autoscaler" "edge" {
  for_each = local.edges

  name   = "${local.prefix}-edge"
  region = local.location
  target = google_compute_region_instance_group_manager.edge[each.key].id

  autoscaling_policy {
    min_replicas    = each.value.min
    max_replicas    = each.value.max
    cooldown_period = 180
    cpu_utilization {
      target = each.value.target_cpu / 100
    }
  }
}
