variable "check_quotas" {
  description = "Refuse a plan for a region that the account has not enabled, or one that adds more addresses or vCPUs than its quotas allow. Set false if Terraform may not read these."
  type        = bool
  default     = true
}

locals {
  cloud           = "aws"
  updates_by_ssh  = false
  own_region_keys = ["network"]

  # The database routes to all regions, so their networks must differ. A network follows from the location alone, so that it stays when
  # other regions come and go. New locations are added at the end.
  locations = [
    "us-east-1", "us-east-2", "us-west-1", "us-west-2", "ca-central-1", "ca-west-1", "mx-central-1", "sa-east-1",
    "eu-west-1", "eu-west-2", "eu-west-3", "eu-central-1", "eu-central-2", "eu-north-1", "eu-south-1", "eu-south-2",
    "af-south-1", "il-central-1", "me-central-1", "me-south-1", "ap-south-1", "ap-south-2", "ap-east-1", "ap-east-2",
    "ap-northeast-1", "ap-northeast-2", "ap-northeast-3", "ap-southeast-1", "ap-southeast-2", "ap-southeast-3",
    "ap-southeast-4", "ap-southeast-5", "ap-southeast-6", "ap-southeast-7",
  ]
  networks = { for name, r in local.regions : name => try(r.network, "10.${100 + index(local.locations, r.location)}.0.0/16", "10.71.0.0/16") }
}

module "region" {
  source   = "./.."
  for_each = local.regions

  mesh       = module.mesh
  region     = each.key
  image      = try(each.value.image, null)
  network    = local.networks[each.key]
  buckets    = aws_s3_bucket.this[*].arn
  recordings = false # a mesh has one storage for recordings, and not one in each region

  check_quotas = var.check_quotas
}

data "aws_route53_zone" "this" {
  name         = var.zone
  private_zone = false
}

module "dns" {
  source = "../dns"

  dns       = module.mesh.dns
  addresses = local.addresses
  zone      = data.aws_route53_zone.this.zone_id
}
