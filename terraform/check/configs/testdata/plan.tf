# The examples that need no provider of Hetzner, the longest names, and the kinds of DNS that no example has.

module "three_regions" {
  source = "./examples/three-regions-one-cloud"

  binary   = local.binary
  api_keys = local.api_keys
  issuer   = local.issuer
  joined   = ["us-east"]
  zone     = "Z0123456789"
}

module "global_aws" {
  source = "./examples/global-aws"
  binary = local.binary
  zone   = "example.org"
}

module "global_gcp" {
  source = "./examples/global-gcp"
  binary = local.binary
  zone   = "example.org"
}

module "long_aws" {
  source = "./modules/mesh"

  domain   = "mesh.example.org"
  binary   = local.binary
  api_keys = local.api_keys
  name     = "sg-calls-of-everyone"
  entry    = { name = "call.example.org" }
  joined   = ["north-america-northeast-montreal"]
  regions = [
    { name = "north-america-northeast-montreal", cloud = "aws", location = "ca-central-1", nodes = 10, edges = { max = 4 } },
  ]
}

module "long_aws_region" {
  source = "./modules/aws"
  mesh   = module.long_aws
  region = "north-america-northeast-montreal"
}

module "long_gcp" {
  source = "./modules/mesh"

  domain   = "mesh.example.org"
  binary   = local.binary
  api_keys = local.api_keys
  name     = "google-of-everybodys"
  entry    = { name = "call.example.org" }
  joined   = ["north-america-northeast-montreal"]
  regions = [
    { name = "north-america-northeast-montreal", cloud = "gcp", location = "northamerica-northeast1", nodes = 10, edges = { max = 4 } },
  ]
}

module "long_gcp_region" {
  source       = "./modules/gcp"
  mesh         = module.long_gcp
  region       = "north-america-northeast-montreal"
  check_quotas = true
}

module "by_cloud" {
  source = "./modules/mesh"

  domain   = "mesh.example.org"
  binary   = local.binary
  api_keys = local.api_keys
  entry    = { name = "call.example.org", by = "cloud" }
  joined   = ["us-east", "eu-west"]
  regions = [
    { name = "us-east", cloud = "aws", location = "us-east-1" },
    { name = "eu-west", cloud = "gcp", location = "europe-west1" },
  ]
}

locals {
  addresses = { us-east-1 = { ipv4 = "203.0.113.1", ipv6 = "2001:db8::1" }, eu-west-1 = { ipv4 = "203.0.113.2", ipv6 = "2001:db8::2" } }
}

module "by_latency" {
  source = "./modules/aws/dns"

  dns             = module.by_cloud.dns
  addresses       = local.addresses
  zone            = "Z0123456789"
  latency_regions = { eu-west = "eu-west-1" }
}

module "by_location" {
  source = "./modules/gcp/dns"

  dns         = module.by_cloud.dns
  addresses   = local.addresses
  zone        = "example"
  geo_regions = { us-east = "us-east4" }
}

module "bucket_aws" {
  source = "./modules/aws/global"

  zone    = "example.org"
  binary  = { amd64 = { file = "meridian.tar.gz" } }
  bucket  = { location = "eu-west-1", recordings = true, archive = { after_days = 90, class = "GLACIER_IR" } }
  regions = [{ name = "eu-west", location = "eu-west-1" }]
}

module "bucket_gcp" {
  source = "./modules/gcp/global"

  zone    = "example.org"
  binary  = { amd64 = { file = "meridian.tar.gz" } }
  bucket  = { location = "europe-west1", recordings = true, archive = { after_days = 90, class = "COLDLINE" } }
  regions = [{ name = "eu-west", location = "europe-west1" }]
}
