variable "check_quotas" {
  description = "Refuse a plan that needs more addresses or vCPUs than the project's quotas allow. It needs the service cloudquotas.googleapis.com."
  type        = bool
  default     = false
}

locals {
  cloud           = "gcp"
  updates_by_ssh  = false
  own_region_keys = []
}

module "region" {
  source   = "./.."
  for_each = local.regions

  mesh       = module.mesh
  region     = each.key
  image      = try(each.value.image, null)
  buckets    = google_storage_bucket.this[*].name
  recordings = false # a mesh has one storage for recordings, and not one in each region

  check_quotas = var.check_quotas
}

data "google_dns_managed_zones" "this" {
  lifecycle {
    postcondition {
      condition     = length([for z in self.managed_zones : z if z.dns_name == "${var.zone}." && z.visibility == "public"]) == 1
      error_message = "zone: the project must have exactly one public zone ${var.zone} in Cloud DNS. 'gcloud dns managed-zones list' shows its zones."
    }
  }
}

module "dns" {
  source = "../dns"

  dns       = module.mesh.dns
  addresses = local.addresses
  zone      = one([for z in data.google_dns_managed_zones.this.managed_zones : z.name if z.dns_name == "${var.zone}." && z.visibility == "public"])
}
