variable "database" {
  description = "Your PostgreSQL for the calls platform, since Hetzner Cloud offers none: `{ url = \"postgres://…\" }`. Null: SQLite, replicated over the fixed nodes."
  type        = object({ url = string })
  default     = null
  sensitive   = true
}

variable "ssh_keys" {
  description = "Names of SSH keys in the project. Without one, Hetzner mails a root password for each server."
  type        = list(string)
  default     = []
}

variable "updates_by_ssh" {
  description = "Send changes to running nodes with the `ssh` of the machine that applies. It must be in `operators`, and have root's key."
  type        = bool
  default     = false
}

locals {
  cloud           = "hetzner"
  own_region_keys = []
  database        = var.database
  has_bucket      = false
  binary          = var.binary
  settings        = var.settings
  secret_settings = var.secret_settings
  updates_by_ssh  = var.updates_by_ssh
}

module "region" {
  source   = "./.."
  for_each = local.regions

  mesh     = module.mesh
  region   = each.key
  image    = try(each.value.image, "debian-12")
  ssh_keys = var.ssh_keys
}

module "dns" {
  source = "../dns"

  dns       = module.mesh.dns
  addresses = local.addresses
  zone      = var.zone
}
