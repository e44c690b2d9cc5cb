data "google_compute_zones" "this" {
  region = local.location
}

data "google_compute_machine_types" "this" {
  for_each = toset(data.google_compute_zones.this.names)

  zone   = each.key
  filter = "name = \"${local.size}\""
}

# Zones are chosen once. Later changes of Google's offers must not move a node away from its disk. Custom machine types are not listed.
resource "terraform_data" "zones" {
  input = coalescelist(
    [for zone in sort(data.google_compute_zones.this.names) : zone if length(data.google_compute_machine_types.this[zone].machine_types) > 0],
    sort(data.google_compute_zones.this.names)
  )

  lifecycle {
    ignore_changes = [input]

    precondition {
      condition     = length(data.google_compute_zones.this.names) > 0
      error_message = "location: Google Cloud has no region ${local.location} for this project. 'gcloud compute regions list' shows its regions."
    }
    precondition {
      condition     = length(data.google_compute_zones.this.names) == 0 || strcontains(local.size, "custom") || length(flatten(values(data.google_compute_machine_types.this)[*].machine_types)) > 0
      error_message = "size: ${local.location} does not offer ${local.size}. 'gcloud compute machine-types list' shows what it has."
    }
  }
}

locals {
  region   = var.mesh.regions[var.region]
  location = local.region.location
  prefix   = "${var.mesh.name}-${var.region}"
  labels   = merge({ mesh = var.mesh.name, region = var.region }, var.labels)

  available = var.zones != null ? var.zones : terraform_data.zones.input
  zones     = slice(local.available, 0, min(3, length(local.available)))
}

resource "google_compute_network" "this" {
  name                    = local.prefix
  auto_create_subnetworks = false

  lifecycle {
    precondition {
      condition     = length(local.exceeded) == 0
      error_message = "quota: ${join(" ", local.exceeded)} Plan fewer machines, or ask for more under IAM & Admin, Quotas in Google's console. To go on without this check, set check_quotas = false."
    }
  }
}

resource "google_compute_subnetwork" "this" {
  name             = local.prefix
  region           = local.location
  network          = google_compute_network.this.id
  ip_cidr_range    = var.network
  stack_type       = "IPV4_IPV6"
  ipv6_access_type = "EXTERNAL"
}

# A rule has addresses of one family only. Names have at most 63 characters: in longer ones a checksum replaces the end.
locals {
  rules = merge([for rule in var.mesh.firewall : {
    for family in ["ipv4", "ipv6"] : "${rule.name}-${family}" => merge(rule, {
      from = [for from in rule.from : from if strcontains(from, ":") == (family == "ipv6")]
    }) if anytrue([for from in rule.from : strcontains(from, ":") == (family == "ipv6")])
  }]...)
  rule_names = { for rule in keys(local.rules) : rule =>
    length("${local.prefix}-${rule}") <= 63 ? "${local.prefix}-${rule}" : "${substr("${local.prefix}-${rule}", 0, 54)}-${substr(sha256("${local.prefix}-${rule}"), 0, 8)}"
  }
}

resource "google_compute_firewall" "node" {
  for_each = local.rules

  name          = local.rule_names[each.key]
  description   = each.value.why
  network       = google_compute_network.this.id
  source_ranges = each.value.from
  target_tags   = [local.prefix]

  allow {
    protocol = each.value.protocol
    ports    = [tostring(each.value.port)]
  }
}
