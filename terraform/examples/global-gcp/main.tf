# A mesh on three continents at Google Cloud, with PostgreSQL for the calls platform. It needs a public zone in Cloud DNS:
#
#   terraform init && terraform apply
#   terraform output -json api_keys

terraform {
  required_version = ">= 1.9"
  required_providers {
    google = { source = "hashicorp/google", version = ">= 6.0" }
  }
}

provider "google" {} # takes the project from GOOGLE_PROJECT

module "meridian" {
  source = "../../modules/gcp/global"

  zone   = var.zone
  binary = var.binary
  regions = [
    { name = "us-east", location = "us-east4", edges = { max = 4 } },
    { name = "eu-west", location = "europe-west1" },
    { name = "ap-south", location = "asia-south1" },
  ]
  database = { location = "europe-west1", protected = var.protected }
}

variable "zone" {
  description = "Name of the zone, such as example.org."
  type        = string
}

variable "binary" {
  description = "URL and SHA-256 of the program, by processor."
  type        = map(object({ url = string, sha256 = string }))
}

variable "protected" {
  description = "Apply false before you destroy the mesh with its database."
  type        = bool
  default     = true
}

output "url" {
  description = "URL for clients."
  value       = module.meridian.url
}

output "nodes" {
  description = "Names and URLs of the nodes."
  value       = module.meridian.nodes
}

output "api_keys" {
  description = "API key and secret for your application."
  value       = module.meridian.api_keys
  sensitive   = true
}

output "admin_token" {
  description = "Token for the console and for 'meridian status'."
  value       = module.meridian.admin_token
  sensitive   = true
}

output "seal_key" {
  description = "Key that seals the secrets of projects. Keep it with your backups."
  value       = module.meridian.seal_key
  sensitive   = true
}

output "ca" {
  description = "The CA's files, for 'meridian ca revoke'."
  value       = module.meridian.ca
  sensitive   = true
}
