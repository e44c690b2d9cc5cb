output "issuer" {
  description = "The issuer, as `meridian ca issuer` writes it."
  value       = join("", [tls_locally_signed_cert.issuer.cert_pem, tls_self_signed_cert.ca.cert_pem, tls_private_key.issuer.private_key_pem_pkcs8])
  sensitive   = true
}

output "join_tokens" {
  description = "Join tokens by region. Each admits 1000 machines a day, for two years."
  value = { for region in toset(var.regions) : region => join(".", concat(["mjt2"], [
    for pem in [tls_locally_signed_cert.token[region].cert_pem, tls_self_signed_cert.ca.cert_pem, tls_private_key.token[region].private_key_pem_pkcs8] :
    replace(pem, "/-----[A-Z ]+-----|\\s/", "")
  ])) }
  sensitive = true
}

output "api_keys" {
  description = "The API key `app`, and its secret."
  value       = { app = random_password.api_secret.result }
  sensitive   = true
}

output "admin_token" {
  description = "Token for the nodes' status and debug pages."
  value       = random_password.admin_token.result
  sensitive   = true
}

output "seal_key" {
  description = "Key that seals the secrets of projects. A backup needs it."
  value       = random_password.seal_key.result
  sensitive   = true
}

output "ca" {
  description = "The files of the CA directory by name, for `meridian ca revoke --dir`."
  value       = { "ca.crt" = tls_self_signed_cert.ca.cert_pem, "ca.key" = tls_private_key.ca.private_key_pem_pkcs8 }
  sensitive   = true
}
