# What 'meridian ca init', 'ca issuer' and 'ca token' make by hand.

locals {
  ten_years = 3650 * 24
}

resource "tls_private_key" "ca" {
  algorithm = "ED25519"
}

resource "tls_self_signed_cert" "ca" {
  private_key_pem       = tls_private_key.ca.private_key_pem
  validity_period_hours = local.ten_years
  is_ca_certificate     = true
  max_path_length       = 1
  allowed_uses          = ["cert_signing", "crl_signing"]

  subject {
    common_name  = "Meridian mesh"
    organization = "Meridian mesh"
  }
}

resource "tls_private_key" "issuer" {
  algorithm   = "ECDSA"
  ecdsa_curve = "P256"
}

resource "tls_cert_request" "issuer" {
  private_key_pem = tls_private_key.issuer.private_key_pem

  subject {
    common_name  = "Meridian issuer"
    organization = "Meridian mesh"
  }
}

resource "tls_locally_signed_cert" "issuer" {
  cert_request_pem      = tls_cert_request.issuer.cert_request_pem
  ca_private_key_pem    = tls_private_key.ca.private_key_pem
  ca_cert_pem           = tls_self_signed_cert.ca.cert_pem
  validity_period_hours = local.ten_years
  is_ca_certificate     = true
  max_path_length       = 0
  allowed_uses          = ["cert_signing", "server_auth", "client_auth"]
}

# Terraform can sign only certificates, so a token is one (cluster/pki/token_certificate.go). Plans show certificates, so the secret is its key.
resource "tls_private_key" "token" {
  for_each = toset(var.regions)

  algorithm = "ED25519"
}

resource "tls_cert_request" "token" {
  for_each = toset(var.regions)

  private_key_pem = tls_private_key.token[each.key].private_key_pem
  uris            = ["meridian:join-token?region=${urlencode(each.key)}&uses=1000&per=day"]

  subject {
    common_name = "Meridian join token"
  }
}

# A token is valid for two years, and an apply replaces it once it is 30 days old.
resource "tls_locally_signed_cert" "token" {
  for_each = toset(var.regions)

  cert_request_pem      = tls_cert_request.token[each.key].cert_request_pem
  ca_private_key_pem    = tls_private_key.ca.private_key_pem
  ca_cert_pem           = tls_self_signed_cert.ca.cert_pem
  validity_period_hours = 730 * 24
  early_renewal_hours   = 700 * 24
  allowed_uses          = []
}

resource "random_password" "api_secret" {
  length  = 48
  special = false
}

resource "random_password" "admin_token" {
  length  = 48
  special = false
}

# Projects that this key has sealed cannot be opened with another.
resource "random_password" "seal_key" {
  length  = 48
  special = false
}
