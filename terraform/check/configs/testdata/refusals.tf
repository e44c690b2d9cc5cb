# Each module has one fault, except "full", which uses up both quotas exactly.

module "too_few_voters" {
  source = "./modules/mesh"

  domain   = "mesh.example.org"
  binary   = local.binary
  api_keys = local.api_keys
  voters   = 3
  joined   = ["eu-west"]
  regions = [
    { name = "eu-west", cloud = "aws", location = "eu-west-1", nodes = 2 },
  ]
}

module "mesh" {
  source = "./modules/mesh"

  domain   = "mesh.example.org"
  binary   = local.binary
  api_keys = local.api_keys
  entry    = { name = "call.example.org" }
  joined   = ["unknown", "disabled", "size", "addresses", "vcpus", "full", "nowhere", "older", "newer"]
  regions = [
    { name = "unknown", cloud = "aws", location = "eu-west-9" },
    { name = "disabled", cloud = "aws", location = "af-south-1" },
    { name = "size", cloud = "aws", location = "eu-west-2", size = "c7i.enormous" },
    { name = "addresses", cloud = "aws", location = "eu-west-1", nodes = 6 },
    { name = "vcpus", cloud = "aws", location = "us-east-1", edges = { max = 8 } },
    { name = "full", cloud = "aws", location = "us-west-2", nodes = 5, edges = { max = 3 } },
    { name = "nowhere", cloud = "gcp", location = "europe-west99" },
    { name = "older", cloud = "gcp", location = "us-west1", size = "c3-standard-4", edges = { max = 4 } },
    { name = "newer", cloud = "gcp", location = "us-west1", nodes = 2, size = "c4-standard-4" },
  ]
}

module "unknown" {
  source = "./modules/aws"
  mesh   = module.mesh
  region = "unknown"
}

module "disabled" {
  source = "./modules/aws"
  mesh   = module.mesh
  region = "disabled"
}

module "size" {
  source = "./modules/aws"
  mesh   = module.mesh
  region = "size"
}

module "addresses" {
  source = "./modules/aws"
  mesh   = module.mesh
  region = "addresses"
}

module "vcpus" {
  source = "./modules/aws"
  mesh   = module.mesh
  region = "vcpus"
}

module "full" {
  source = "./modules/aws"
  mesh   = module.mesh
  region = "full"
}

module "nowhere" {
  source       = "./modules/gcp"
  mesh         = module.mesh
  region       = "nowhere"
  check_quotas = true
}

module "older" {
  source       = "./modules/gcp"
  mesh         = module.mesh
  region       = "older"
  check_quotas = true
}

module "newer" {
  source       = "./modules/gcp"
  mesh         = module.mesh
  region       = "newer"
  check_quotas = true
}
