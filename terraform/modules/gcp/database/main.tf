# Each region has a network of its own, and reaches the database by an endpoint of Private Service Connect in it. All endpoints have the
# same address, so all nodes have the same URL.

data "google_client_config" "this" {}

locals {
  address = cidrhost(var.network, 2) # the first two addresses of a subnet are Google's
}

# A database in another location would be a new, empty one.
resource "terraform_data" "location" {
  input = var.location

  lifecycle {
    ignore_changes = [input]
  }
}

resource "random_password" "this" {
  length  = 40
  special = false
}

resource "google_sql_database_instance" "this" {
  name                = "${var.name}-database"
  region              = var.location
  database_version    = "POSTGRES_${var.postgres}"
  deletion_protection = var.protected

  settings {
    edition                     = "ENTERPRISE" # the default since PostgreSQL 16 is Enterprise Plus, which has no small machines
    tier                        = var.size
    availability_type           = var.standby ? "REGIONAL" : "ZONAL"
    disk_size                   = var.disk_gb
    disk_autoresize             = true
    deletion_protection_enabled = var.protected
    user_labels                 = { mesh = var.name }

    # This tier allows 100 connections by itself, and a node takes up to nine.
    dynamic "database_flags" {
      for_each = var.size == "db-custom-1-3840" ? [400] : []
      content {
        name  = "max_connections"
        value = database_flags.value
      }
    }
    ip_configuration {
      ipv4_enabled = false
      ssl_mode     = "ENCRYPTED_ONLY"
      psc_config {
        psc_enabled               = true
        allowed_consumer_projects = [data.google_client_config.this.project]
      }
    }
    backup_configuration {
      enabled                        = true
      point_in_time_recovery_enabled = true
    }
  }

  # A disk that has grown cannot shrink, so the provider would replace the database.
  lifecycle {
    ignore_changes = [settings[0].disk_size]

    precondition {
      condition     = terraform_data.location.input == var.location
      error_message = "location: the database is in ${terraform_data.location.input}, and cannot move. Create another one, and fill it with 'meridian calls copy'."
    }
  }
}

# PostgreSQL drops neither a database in use nor a user with tables, so both go with the instance.
resource "google_sql_database" "this" {
  name            = "meridian"
  instance        = google_sql_database_instance.this.name
  deletion_policy = "ABANDON"
}

resource "google_sql_user" "this" {
  name            = "meridian"
  instance        = google_sql_database_instance.this.name
  password        = random_password.this.result
  deletion_policy = "ABANDON"
}

resource "google_compute_subnetwork" "endpoint" {
  for_each = var.networks

  name          = "${each.value.name}-database"
  region        = var.location
  network       = each.value.id
  ip_cidr_range = var.network
}

resource "google_compute_address" "endpoint" {
  for_each = var.networks

  name         = "${each.value.name}-database"
  region       = var.location
  address_type = "INTERNAL"
  subnetwork   = google_compute_subnetwork.endpoint[each.key].id
  address      = local.address
}

resource "google_compute_forwarding_rule" "endpoint" {
  for_each = var.networks

  name                    = "${each.value.name}-database"
  region                  = var.location
  network                 = each.value.id
  ip_address              = google_compute_address.endpoint[each.key].self_link
  target                  = google_sql_database_instance.this.psc_service_attachment_link
  load_balancing_scheme   = ""
  allow_psc_global_access = true # the nodes are in other regions
}

output "url" {
  description = "URL of the database with its password, for the module mesh."
  value       = "postgres://${google_sql_user.this.name}:${random_password.this.result}@${local.address}:5432/${google_sql_database.this.name}?sslmode=require"
  sensitive   = true
}

output "ca" {
  description = "The server's CA, for the module mesh. It signs only this instance, whose certificate lacks the endpoint's address."
  value       = { url = null, pem = join("\n", google_sql_database_instance.this.server_ca_cert[*].cert), sslmode = "verify-ca" }
  sensitive   = true
}
