# What the modules 'global' of all clouds have in common; the others link to this file. The module mesh checks the values.

variable "zone" {
  description = "Name of a public DNS zone in this account, such as `example.org`. Clients connect to `call.example.org`, and nodes are named `eu-west-1.mesh.example.org`."
  type        = string

  validation {
    condition     = can(regex("^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$", var.zone))
    error_message = "zone: write its name as example.org, in lower case and without a dot at the end. It is not the zone's ID."
  }
}

variable "binary" {
  description = "Download of the binary for each CPU architecture: `{ amd64 = { url = \"https://…\", sha256 = \"…\" } }`. With a `bucket`, `{ amd64 = { file = \"….tar.gz\" } }` uploads an archive of `make release`."
  type        = map(object({ url = optional(string), sha256 = optional(string), file = optional(string) }))

  validation {
    condition     = alltrue([for b in values(var.binary) : b.file == null ? b.url != null && b.sha256 != null : b.url == null && b.sha256 == null])
    error_message = "binary: set either url and sha256, or file."
  }
  validation {
    condition     = alltrue([for b in values(var.binary) : b.file == null ? true : endswith(b.file, ".tar.gz") && fileexists(pathexpand(b.file))])
    error_message = "binary: file must be the path of a .tar.gz that exists. 'make release' writes them into dist/."
  }
  validation {
    condition     = local.has_bucket || alltrue([for b in values(var.binary) : b.file == null])
    error_message = "binary: a file needs the mesh's bucket. At AWS or Google Cloud, set bucket = { location = \"…\" }. At Hetzner, set url and sha256."
  }
}

variable "regions" {
  description = "Regions with their `name` and `location`, and optionally `nodes`, `edges`, `size`, `arch`, `disk_gb`, `capacity`, `latitude` and `longitude`, as in the module [mesh](../../mesh/README.md). `image` replaces the cloud's machine image."
  type        = any

  validation {
    condition     = can([for r in var.regions : [r.name, r.location]]) && !can(keys(var.regions))
    error_message = "regions: write a list such as [{ name = \"eu-west\", location = \"eu-west-1\" }]."
  }
  validation {
    condition     = try(length(setsubtract(flatten([for r in var.regions : keys(r)]), local.region_keys)) == 0, true)
    error_message = "regions: a region cannot have ${try(join(", ", setsubtract(flatten([for r in var.regions : keys(r)]), local.region_keys)), "")}. Its keys are ${join(", ", local.region_keys)}."
  }
}

variable "name" {
  description = "Name of the mesh, and prefix of cloud resources and secrets."
  type        = string
  default     = "meridian"
}

variable "domain" {
  description = "Domain of the nodes' names, inside `zone`. Default: `mesh.` and the zone."
  type        = string
  default     = null

  validation {
    condition     = var.domain == null ? true : endswith(var.domain, ".${var.zone}")
    error_message = "domain: must end with .${var.zone}, the zone."
  }
}

variable "entry" {
  description = "Name that all clients connect to, inside `zone`. Default: `call.` and the zone."
  type        = string
  default     = null

  validation {
    condition     = var.entry == null ? true : endswith(var.entry, ".${var.zone}")
    error_message = "entry: must end with .${var.zone}, the zone."
  }
}

variable "voters" {
  description = "Expected number of voters on room owners: 1, 3 or 5. A plan with another number is refused."
  type        = number
  default     = null
}

variable "api_keys" {
  description = "API keys of your own: key → secret. Default: the key `app` with a random secret."
  type        = map(string)
  default     = {}
  sensitive   = true
}

variable "push" {
  description = "Credentials for Apple's and Google's push services, as in the module mesh."
  type        = any
  default     = null
  sensitive   = true
}

variable "oidc" {
  description = "The OpenID Connect provider, as in the module mesh."
  type        = any
  default     = null
  sensitive   = true
}

variable "webhooks" {
  description = "Receivers of events: `[{ url = \"https://…\" }]`."
  type        = list(object({ url = string, key = optional(string) }))
  default     = []
  sensitive   = true
}

variable "tls" {
  description = "TLS for clients, as in the module mesh. Default: certificates from Let's Encrypt."
  type        = any
  default     = {}
}

variable "tls_certificate" {
  description = "Certificate chain and key for `tls.mode = \"files\"`."
  type        = object({ cert = string, key = string })
  default     = null
  sensitive   = true
}

variable "settings" {
  description = "Further configuration of the nodes, by sections of deploy/meridian.yaml. It is part of the machines' user data."
  type        = any
  default     = {}
}

variable "secret_settings" {
  description = "Further keys of deploy/meridian.yaml that are secret: `{ \"recording.storage.key\" = var.key }`."
  type        = map(string)
  default     = {}
  sensitive   = true
}

variable "encoders" {
  description = "Opens RTMP, RTMPS and SRT to encoders in some networks: `{ from = [\"203.0.113.0/24\"] }`. Further keys as in the module mesh. Default: closed."
  type        = object({ from = list(string), rtmp = optional(number), rtmps = optional(number), srt = optional(number), host = optional(string) })
  default     = null
}

variable "operators" {
  description = "Networks with access to SSH. Default: none."
  type        = list(string)
  default     = []
}

variable "ssh_authorized_keys" {
  description = "Public keys that may log in as root from `operators`: `[file(\"~/.ssh/id_ed25519.pub\")]`."
  type        = list(string)
  default     = []
}

variable "rollout_minutes" {
  description = "How long an apply waits for each node to take a change. 0: it does not wait."
  type        = number
  default     = 20
}

locals {
  region_keys = concat(["name", "location", "nodes", "edges", "size", "arch", "disk_gb", "capacity", "latitude", "longitude", "image"], local.own_region_keys)
  regions     = merge([for r in var.regions : { (r.name) = r }]...) # the module mesh refuses a name that occurs twice
  entry       = coalesce(var.entry, "call.${var.zone}")
  addresses   = merge(values(module.region)[*].addresses...)
}

module "credentials" {
  source = "../../credentials"

  regions = keys(local.regions)
}

module "mesh" {
  source = "../../mesh"

  name            = var.name
  domain          = coalesce(var.domain, "mesh.${var.zone}")
  entry           = { name = local.entry }
  regions         = [for r in var.regions : merge(r, { cloud = local.cloud })]
  voters          = var.voters
  issuers         = 3
  edge_seeds      = "entry"
  binary          = local.binary
  credentials     = module.credentials
  api_keys        = var.api_keys
  database        = local.database
  push            = var.push
  oidc            = var.oidc
  webhooks        = var.webhooks
  tls             = merge({ challenge = "http-01" }, var.tls) # with tls-alpn-01, nodes that order at once fail each other's challenges for the entry
  tls_certificate = var.tls_certificate
  settings        = local.settings
  secret_settings = local.secret_settings
  encoders        = var.encoders
  operators       = var.operators

  ssh_authorized_keys = var.ssh_authorized_keys
  rollout_minutes     = var.rollout_minutes
  updates_by_ssh      = local.updates_by_ssh
}

output "url" {
  description = "URL for clients and for the server API."
  value       = try(var.tls.mode, "") == "plain" ? "ws://${local.entry}:443" : "wss://${local.entry}"
}

output "nodes" {
  description = "Nodes with fixed names: hostname, URL, region, and role in the mesh."
  value       = module.mesh.nodes
}

output "addresses" {
  description = "Public addresses of those nodes."
  value       = local.addresses
}

output "api_keys" {
  description = "API keys for your application: key → secret."
  value       = module.mesh.api_keys
  sensitive   = true
}

output "admin_token" {
  description = "Token for the console, `meridian status` and `meridian backup`."
  value       = module.credentials.admin_token
  sensitive   = true
}

output "seal_key" {
  description = "Key that seals the secrets of projects, unless `secret_settings` has another. A backup needs it."
  value       = module.credentials.seal_key
  sensitive   = true
}

output "ca" {
  description = "The files of the CA directory by name, for `meridian ca revoke --dir`."
  value       = module.credentials.ca
  sensitive   = true
}
