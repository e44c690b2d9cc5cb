locals {
  # Google's images of Debian have no cloud-init, and nothing else reads user-data (GoogleCloudPlatform/compute-image-tools,
  # daisy_workflows/image_build/debian). Canonical's images of Ubuntu have it.
  image = coalesce(var.image, "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-${local.region.arch}")
  size  = coalesce(local.region.size, var.size, local.region.arch == "arm64" ? "c4a-standard-2" : "n4-standard-4")
  zone  = { for name, n in local.region.nodes : name => element(local.zones, n.index) }
}

# A node's addresses and disk outlive its machine. They exist before it starts, so it has them from the beginning.
resource "google_compute_address" "ipv4" {
  for_each = local.region.nodes

  name   = "${var.mesh.name}-${each.key}"
  region = local.location
  labels = local.labels
}

resource "google_compute_address" "ipv6" {
  for_each = local.region.nodes

  name               = "${var.mesh.name}-${each.key}-ipv6"
  region             = local.location
  address_type       = "EXTERNAL"
  ip_version         = "IPV6"
  ipv6_endpoint_type = "VM"
  network_tier       = "PREMIUM"
  subnetwork         = google_compute_subnetwork.this.id
  labels             = local.labels
}

resource "google_compute_disk" "node" {
  for_each = local.region.nodes

  name   = "${var.mesh.name}-${each.key}-data"
  zone   = local.zone[each.key]
  size   = local.region.disk_gb
  type   = "hyperdisk-balanced"
  labels = local.labels
}

resource "google_compute_instance" "node" {
  for_each = local.region.nodes

  name         = "${var.mesh.name}-${each.key}"
  zone         = local.zone[each.key]
  machine_type = local.size
  tags         = [local.prefix]
  labels       = local.labels
  metadata = {
    user-data = replace(replace(replace(var.mesh.user_data[each.key],
      "__IPV4__", google_compute_address.ipv4[each.key].address),
      "__IPV6__", google_compute_address.ipv6[each.key].address),
      "__DISK__", "/dev/disk/by-id/google-data"
    )
  }
  allow_stopping_for_update = true

  boot_disk {
    initialize_params {
      image = local.image
      size  = 16
      type  = "hyperdisk-balanced"
    }
  }
  attached_disk {
    source      = google_compute_disk.node[each.key].id
    device_name = "data"
  }
  network_interface {
    subnetwork = google_compute_subnetwork.this.id
    stack_type = "IPV4_IPV6"
    nic_type   = "GVNIC"
    access_config {
      nat_ip = google_compute_address.ipv4[each.key].address
    }
    ipv6_access_config {
      name                        = "external-ipv6"
      network_tier                = "PREMIUM"
      external_ipv6               = google_compute_address.ipv6[each.key].address
      external_ipv6_prefix_length = 96
    }
  }
  service_account {
    email  = google_service_account.node[each.value.issuer ? "issuer" : "member"].email
    scopes = ["cloud-platform"]
  }
  shielded_instance_config {
    enable_secure_boot = local.region.arch == "amd64" # not every image for Arm supports it
  }

  # The machine reads the secrets at its first start.
  depends_on = [google_secret_manager_secret_version.secret, google_secret_manager_secret_iam_member.reader]

  # A change of image, size, account or configuration would stop all nodes at once. The configuration is rolled out (rollout.tf); for the rest, replace them one by one: -replace='….google_compute_instance.node["eu-west-1"]'.
  lifecycle {
    ignore_changes = [boot_disk[0].initialize_params[0].image, machine_type, metadata["user-data"], service_account, shielded_instance_config]
  }
}
