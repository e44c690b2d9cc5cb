module "meridian" {
  database = var.platform.database
  webhooks = var.platform.webhooks
  oidc     = var.platform.oidc
  push     = var.platform.push

  bucket              = { location = "eu-west-1", protected = false }
  settings            = { log = { level = var.log_level } }
  secret_settings     = { "backup.every" = "1m" }
  operators           = ["192.0.2.1/32"]
  ssh_authorized_keys = var.ssh_authorized_keys
}
