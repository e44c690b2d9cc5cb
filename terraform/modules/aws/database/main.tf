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

resource "aws_db_subnet_group" "this" {
  region     = var.location
  name       = local.prefix
  subnet_ids = values(aws_subnet.zone)[*].id
  tags       = local.tags
}

resource "aws_db_instance" "this" {
  region                 = var.location
  identifier             = replace(local.prefix, "/-+/", "-") # RDS refuses two hyphens in a row
  engine                 = "postgres"
  engine_version         = tostring(var.postgres)
  instance_class         = var.size
  multi_az               = var.standby
  db_name                = "meridian"
  username               = "meridian"
  password               = random_password.this.result
  db_subnet_group_name   = aws_db_subnet_group.this.name
  vpc_security_group_ids = [aws_security_group.this.id]
  publicly_accessible    = false
  tags                   = local.tags

  storage_type          = "gp3"
  storage_encrypted     = true
  allocated_storage     = var.disk_gb
  max_allocated_storage = min(50 * var.disk_gb, 65536)

  allow_major_version_upgrade = true
  backup_retention_period     = 7
  copy_tags_to_snapshot       = true
  deletion_protection         = var.protected
  skip_final_snapshot         = true # deleting takes an apply that lifts the protection

  lifecycle {
    precondition {
      condition     = terraform_data.location.input == var.location
      error_message = "location: the database is in ${terraform_data.location.input}, and cannot move. Create another one, and fill it with 'meridian calls copy'."
    }
  }
}

output "url" {
  description = "URL of the database with its password, for the module mesh."
  value       = "postgres://meridian:${random_password.this.result}@${aws_db_instance.this.endpoint}/meridian?sslmode=require"
  sensitive   = true
}

output "ca" {
  description = "The server's CA, for the module mesh."
  value       = { url = "https://truststore.pki.rds.amazonaws.com/${var.location}/${var.location}-bundle.pem", pem = null, sslmode = "verify-full" }
}
