# The database of the modules 'global' for AWS and Google Cloud; the latter links to this file.

variable "database" {
  description = "PostgreSQL for the calls platform. `{ location = \"…\" }` creates one in that region of the cloud, and takes the other inputs of the module [database](../database/README.md). `{ url = \"postgres://…\" }` uses yours. Null: SQLite, replicated over the fixed nodes."
  type = object({
    url       = optional(string)
    location  = optional(string)
    size      = optional(string)
    disk_gb   = optional(number)
    postgres  = optional(number)
    standby   = optional(bool)
    protected = optional(bool)
  })
  default   = null
  sensitive = true

  validation {
    condition     = var.database == null ? true : (var.database.url == null) == (var.database.location != null)
    error_message = "database: set either location, to create a database there, or url, to use one that you have."
  }
  validation {
    condition     = try(var.database.location, null) != null || var.database == null ? true : alltrue([for key, value in var.database : value == null if key != "url"])
    error_message = "database: size, disk_gb, postgres, standby and protected are for a database that this module creates. Remove them, or set location in place of url."
  }
}

locals {
  managed  = nonsensitive(try(var.database.location, null) != null)
  database = local.managed ? { url = module.database[0].url, ca = module.database[0].ca } : nonsensitive(var.database != null) ? { url = var.database.url, ca = null } : null
}

module "database" {
  source = "../database"
  count  = local.managed ? 1 : 0

  name      = var.name
  networks  = { for name in keys(local.regions) : name => module.region[name].network }
  location  = nonsensitive(var.database.location)
  size      = nonsensitive(var.database.size)
  disk_gb   = nonsensitive(var.database.disk_gb)
  postgres  = nonsensitive(var.database.postgres)
  standby   = nonsensitive(var.database.standby)
  protected = nonsensitive(var.database.protected)
}

output "database_url" {
  description = "URL of the database, with its password, if there is one."
  value       = try(local.database.url, null)
  sensitive   = true
}
