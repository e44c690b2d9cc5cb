# Secrets. Terraform's state contains them, too: keep it encrypted.

variable "credentials" {
  description = "Issuer, join tokens, API key, admin token and seal key that Terraform makes: `module.credentials`. `api_keys` and `admin_token` take the place of its own."
  type = object({
    issuer      = string
    join_tokens = map(string)
    api_keys    = map(string)
    admin_token = string
    seal_key    = optional(string)
  })
  default   = null
  sensitive = true

  validation {
    condition     = var.credentials == null ? true : length(setsubtract(var.regions[*].name, keys(var.credentials.join_tokens))) == 0
    error_message = "credentials: a region has no join token. Give the module credentials the names of all regions."
  }
}

variable "api_keys" {
  description = "API keys that sign access tokens: key → secret of 32 characters or more. Required without `credentials`."
  type        = map(string)
  default     = {}
  nullable    = false
  sensitive   = true

  validation {
    condition     = length(var.api_keys) > 0 || var.credentials != null
    error_message = "api_keys: set at least one key and its secret."
  }
  validation {
    condition     = alltrue([for s in values(var.api_keys) : length(s) >= 32])
    error_message = "api_keys: a secret needs at least 32 characters, for example from 'openssl rand -hex 32'."
  }
}

variable "issuer" {
  description = "Output of `meridian ca issuer` (certificate and key), with which the first nodes issue certificates. Needed until all nodes have joined."
  type        = string
  default     = ""
  sensitive   = true

  validation {
    condition     = var.issuer == "" || (strcontains(var.issuer, "-----BEGIN CERTIFICATE-----") && can(regex("-----BEGIN ([A-Z]+ )?PRIVATE KEY-----", var.issuer)))
    error_message = "issuer: must be the text of the file created by 'meridian ca issuer', such as file(\"mesh-ca/issuer.pem\"): a certificate and its key."
  }
  validation {
    condition     = var.issuer != "" || var.credentials != null || length(setsubtract(var.regions[*].name, var.joined)) == 0
    error_message = "issuer: a new mesh needs it. Create one with 'meridian ca issuer', or list the regions whose nodes already have certificates in joined."
  }
  validation {
    condition     = var.credentials == null || (var.issuer == "" && length(var.join_tokens) == 0)
    error_message = "issuer: credentials bring their own CA, so set neither issuer nor join_tokens. A mesh that runs with a CA made by hand keeps it: remove credentials."
  }
}

variable "issuers" {
  description = "Number of nodes with the issuer, the first ones of the first regions. With only one, no node can join while it is down."
  type        = number
  default     = 2

  validation {
    condition     = var.issuers >= 1 && floor(var.issuers) == var.issuers
    error_message = "issuers: must be a whole number, 1 or more."
  }
}

variable "joined" {
  description = "Regions whose nodes have all joined, and need no tokens."
  type        = set(string)
  default     = []

  validation {
    condition     = length(setsubtract(var.joined, var.regions[*].name)) == 0
    error_message = "joined: no such region: ${join(", ", setsubtract(var.joined, var.regions[*].name))}."
  }
  validation {
    condition     = length(setsubtract([for r, n in local.joiners : r if n > 0 && !contains(local.tokened, r)], var.joined)) == 0
    error_message = "join_tokens: none for ${join(", ", setsubtract([for r, n in local.joiners : r if n > 0 && !contains(local.tokened, r)], var.joined))}. Create one with 'meridian ca token --region NAME --uses NUMBER', or list the region in joined if its nodes have joined."
  }
}

# A token is mjt1.CLAIMS.SIGNATURE, both in base64url without padding. Nodes check the signature; this module only reads the claims. A
# validation cannot use locals that depend on its variable, so each one decodes the token itself.
variable "join_tokens" {
  description = "Token for each region with joining nodes, created by `meridian ca token --region eu-west --uses 2`: region → token. Nodes with the issuer need none."
  type        = map(string)
  default     = {}
  sensitive   = true

  validation {
    condition     = length(setsubtract(keys(var.join_tokens), var.regions[*].name)) == 0
    error_message = "join_tokens: one is for a region that is not in regions."
  }
  validation {
    condition = alltrue([for t in values(var.join_tokens) : can(regex("^mjt1\\.[A-Za-z0-9_-]+\\.[A-Za-z0-9_-]+$", trimspace(t))) && can([
      for b in [replace(replace(split(".", t)[1], "-", "+"), "_", "/")] : [
        for c in [jsondecode(base64decode("${b}${substr("===", 0, (4 - length(b) % 4) % 4)}"))] : [c.region, c.ca, c.exp + 0]
      ]
    ])])
    error_message = "join_tokens: one is not a join token, which is a line from 'meridian ca token' that begins with mjt1."
  }
  validation {
    condition = alltrue([for r, t in var.join_tokens : try([
      for b in [replace(replace(split(".", t)[1], "-", "+"), "_", "/")] :
      jsondecode(base64decode("${b}${substr("===", 0, (4 - length(b) % 4) % 4)}")).region == r
    ][0], true)])
    error_message = "join_tokens: one belongs to another region. Create one for each region with 'meridian ca token --region NAME'."
  }
  validation {
    condition = alltrue([for t in values(var.join_tokens) : try([
      for b in [replace(replace(split(".", t)[1], "-", "+"), "_", "/")] :
      timecmp(timeadd("1970-01-01T00:00:00Z", "${jsondecode(base64decode("${b}${substr("===", 0, (4 - length(b) % 4) % 4)}")).exp}s"), plantimestamp()) > 0
    ][0], true)])
    error_message = "join_tokens: one has expired. Create another with 'meridian ca token', or list its region in joined if all its nodes have joined."
  }
}

locals {
  claims = { for r, t in var.join_tokens : r => [
    for b in [replace(replace(split(".", t)[1], "-", "+"), "_", "/")] : jsondecode(base64decode("${b}${substr("===", 0, (4 - length(b) % 4) % 4)}"))
  ][0] }
}

locals {
  # Only the existence of these secrets is not sensitive. The values of credentials are unknown until the first apply.
  has_credentials = nonsensitive(var.credentials != null)
  has_issuer      = local.has_credentials ? true : nonsensitive(var.issuer != "")
  has_admin_token = local.has_credentials ? true : nonsensitive(var.admin_token != "")

  issuer      = local.has_credentials ? var.credentials.issuer : var.issuer
  join_tokens = local.has_credentials ? var.credentials.join_tokens : var.join_tokens
  tokened     = nonsensitive(keys(local.join_tokens))
  api_keys    = local.has_credentials && length(var.api_keys) == 0 ? var.credentials.api_keys : var.api_keys
  admin_token = local.has_credentials && var.admin_token == "" ? var.credentials.admin_token : var.admin_token
}

variable "admin_token" {
  description = "Token for the nodes' status and debug pages and for `meridian drain`. Empty disables them."
  type        = string
  default     = ""
  sensitive   = true

  validation {
    condition     = var.admin_token == "" || can(regex("^[A-Za-z0-9._~+/=-]{16,}$", var.admin_token))
    error_message = "admin_token: must have 16 or more letters, digits and ._~+/=-, for example from 'openssl rand -hex 32'."
  }
}

variable "tls_certificate" {
  description = "Certificate chain and key (PEM) for `tls.mode = \"files\"`: `{ cert = file(…), key = file(…) }`. It must be valid for the names of all nodes (`*.mesh.example.org`) and for the entry, and with edges for the names in it (`*.call.example.org`)."
  type        = object({ cert = string, key = string })
  default     = null
  sensitive   = true

  validation {
    condition     = (var.tls.mode == "files") == (var.tls_certificate != null)
    error_message = "tls_certificate: required with tls.mode = \"files\", and not allowed otherwise."
  }
  validation {
    condition     = var.tls_certificate == null ? true : strcontains(var.tls_certificate.cert, "-----BEGIN CERTIFICATE-----") && can(regex("-----BEGIN ([A-Z]+ )?PRIVATE KEY-----", var.tls_certificate.key))
    error_message = "tls_certificate: cert and key must be the contents of PEM files, not their names."
  }
}
