# The platform for calls. All of it reaches a node with its secrets, as /etc/meridian/environment and files of keys.

variable "database" {
  description = "PostgreSQL for users and the history of calls: `{ url = \"postgres://meridian:PASSWORD@db.example.org:5432/meridian\" }`. `ca` is the server's CA as `{ pem = … }` or `{ url = … }`, and the `sslmode` that verifies it. Null: SQLite, replicated over the fixed nodes."
  type        = object({ url = string, ca = optional(object({ pem = optional(string), url = optional(string), sslmode = optional(string, "verify-full") })) })
  default     = null
  sensitive   = true

  validation {
    condition     = var.database == null ? true : can(regex("^postgres(ql)?://[^\\s]+$", var.database.url))
    error_message = "database.url: write it as postgres://user:password@host:5432/name, and put the password through urlencode()."
  }
  validation {
    condition     = var.database == null || !can(var.settings.calls.database)
    error_message = "database: settings.calls.database is set too. Remove that one, which is in the machines' user data."
  }
}

variable "push" {
  description = "Push to devices that are not connected (docs/apps/push.md). `apns.key` is the text of Apple's .p8 file, `fcm.credentials` that of a Firebase service account's JSON key. Web Push needs nothing."
  type = object({
    contact      = optional(string)
    hosts        = optional(list(string))
    web_push_key = optional(string)
    apns         = optional(object({ key = string, key_id = string, team_id = string, topic = string }))
    fcm          = optional(object({ credentials = string }))
  })
  default   = null
  sensitive = true

  validation {
    condition     = try(var.push.apns, null) == null ? true : can(regex("-----BEGIN PRIVATE KEY-----", var.push.apns.key))
    error_message = "push.apns.key: must be the text of the key, such as file(\"AuthKey_ABC123DEFG.p8\"), and not its name."
  }
  validation {
    condition     = try(var.push.fcm, null) == null ? true : can(jsondecode(var.push.fcm.credentials).private_key)
    error_message = "push.fcm.credentials: must be the text of a service account's JSON key, such as file(\"firebase.json\"). An app's google-services.json is not one."
  }
  validation {
    condition     = var.push == null || !can(var.settings.calls.push)
    error_message = "push: settings.calls.push is set too. Move its keys here, or into secret_settings."
  }
}

variable "oidc" {
  description = "The OpenID Connect provider with which users sign in (docs/apps/sign-in.md)."
  type = object({
    issuer        = string
    client_id     = string
    client_secret = optional(string)
    user_claim    = optional(string)
  })
  default   = null
  sensitive = true

  validation {
    condition     = var.oidc == null ? true : can(regex("^https://[^\\s]+$", var.oidc.issuer)) && !strcontains(var.oidc.issuer, "/.well-known/")
    error_message = "oidc.issuer: must be the provider's https URL, such as https://accounts.google.com, without /.well-known/openid-configuration."
  }
  validation {
    condition     = var.oidc == null || !can(var.settings.auth.oidc)
    error_message = "oidc: settings.auth.oidc is set too. Remove that one, which is in the machines' user data."
  }
}

variable "webhooks" {
  description = "Receivers of events (docs/apps/webhooks.md). `key` is the API key that signs, by default the first."
  type        = list(object({ url = string, key = optional(string) }))
  default     = []
  nullable    = false
  sensitive   = true

  validation {
    condition     = alltrue([for w in var.webhooks : can(regex("^https?://[^\\s]+$", w.url))])
    error_message = "webhooks: a url must begin with https:// or http://, and have no spaces."
  }
  validation {
    condition     = alltrue([for w in var.webhooks : w.key == null ? true : contains(keys(local.api_keys), w.key)])
    error_message = "webhooks: a key must be the name of one of the API keys, and not its secret."
  }
  validation {
    condition     = length(var.webhooks) == 0 || !can(var.settings.webhooks)
    error_message = "webhooks: settings.webhooks is set too. Move its entries here."
  }
}

variable "secret_settings" {
  description = "Further keys of deploy/meridian.yaml that must not be in the user data: `{ \"recording.storage.key\" = var.key }`. They override all others."
  type        = map(string)
  default     = {}
  nullable    = false
  sensitive   = true

  validation {
    condition     = alltrue([for key in keys(var.secret_settings) : can(regex("^[a-z]+(\\.[a-z0-9_]+)+$", key))])
    error_message = "secret_settings: write a key with its sections, such as recording.storage.s3.secret."
  }
}

locals {
  # Which files there are must be known at the time of the plan, when a value such as the database's password is not.
  has_apns = nonsensitive(try(var.push.apns, null) != null)
  has_fcm  = nonsensitive(try(var.push.fcm, null) != null)
  has_environment = local.has_admin_token || nonsensitive(anytrue([
    var.database != null, var.push != null, var.oidc != null, length(var.webhooks) > 0, length(var.secret_settings) > 0,
  ]))

  verifies_database = nonsensitive(var.database == null) ? false : nonsensitive(var.database.ca != null)
  database_ca_url   = local.verifies_database ? nonsensitive(var.database.ca.url) : null
  has_database_ca   = local.verifies_database && local.database_ca_url == null
  database_url = !local.verifies_database ? try(var.database.url, null) : format("%s?%s", split("?", var.database.url)[0], join("&", concat(
    [for p in try(split("&", split("?", var.database.url)[1]), []) : p if !can(regex("^ssl(mode|rootcert)=", p))],
    ["sslmode=${var.database.ca.sslmode}", "sslrootcert=/etc/meridian/database-ca.pem"],
  )))

  platform = merge({
    "calls.database"                  = local.database_url
    "calls.push.contact"              = try(var.push.contact, null)
    "calls.push.hosts"                = try(join(",", var.push.hosts), null)
    "calls.push.web_push_key"         = try(var.push.web_push_key, null)
    "calls.push.apns.key_file"        = local.has_apns ? "/etc/meridian/apns.p8" : null
    "calls.push.apns.key_id"          = try(var.push.apns.key_id, null)
    "calls.push.apns.team_id"         = try(var.push.apns.team_id, null)
    "calls.push.apns.topic"           = try(var.push.apns.topic, null)
    "calls.push.fcm.credentials_file" = local.has_fcm ? "/etc/meridian/fcm.json" : null
    "auth.oidc.issuer"                = try(var.oidc.issuer, null)
    "auth.oidc.client_id"             = try(var.oidc.client_id, null)
    "auth.oidc.client_secret"         = try(var.oidc.client_secret, null)
    "auth.oidc.user_claim"            = try(var.oidc.user_claim, null)
    "projects.seal_key"               = can(var.settings.projects.seal_key) ? null : try(var.credentials.seal_key, null)
    "webhooks"                        = length(var.webhooks) == 0 ? null : jsonencode([for w in var.webhooks : { for k, v in w : k => v if v != null }])
  }, var.secret_settings)

  # Between double quotes, systemd (systemd.exec, EnvironmentFile) and the shell give a meaning to the same four characters.
  environment = join("", concat(
    local.has_admin_token ? ["MERIDIAN_HTTP_ADMIN_TOKEN=${local.admin_token}\n"] : [],
    [for key, value in local.platform :
      "MERIDIAN_${upper(replace(key, ".", "_"))}=\"${replace(value, "/[\"\\\\`$]/", "\\$0")}\"\n" if value != null
    ],
  ))

  platform_files = merge(
    local.has_environment ? { "environment" = local.environment } : {},
    local.has_apns ? { "apns.p8" = var.push.apns.key } : {},
    local.has_database_ca ? { "database-ca.pem" = var.database.ca.pem } : {},
    local.has_fcm ? { "fcm.json" = var.push.fcm.credentials } : {},
  )
  platform_file_names = concat(local.has_environment ? ["environment"] : [], local.has_apns ? ["apns.p8"] : [], local.has_fcm ? ["fcm.json"] : [], local.has_database_ca ? ["database-ca.pem"] : [])
}
