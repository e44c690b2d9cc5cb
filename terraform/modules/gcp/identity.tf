# Secrets in the Secret Manager. Nodes may read those of their region, and only issuers the issuer.

locals {
  secret_files = nonsensitive({ for file, s in var.mesh.secrets[var.region] : file => { id = s.id, issuer = s.issuer } })
  published    = [google_secret_manager_secret_version.secret, google_secret_manager_secret_iam_member.reader] # for rollout.tf
  roles        = toset(concat(["member"], anytrue([for n in local.region.nodes : n.issuer]) ? ["issuer"] : []))
  # Account IDs have at most 30 characters.
  account = "${substr(var.mesh.name, 0, 10)}-${substr(sha256(local.prefix), 0, 8)}"
}

resource "google_service_account" "node" {
  for_each = local.roles

  account_id   = "${local.account}-${each.key}"
  display_name = "${local.prefix} ${each.key}"
}

resource "google_secret_manager_secret" "secret" {
  for_each = local.secret_files

  secret_id = each.value.id
  labels    = local.labels
  replication {
    user_managed {
      replicas {
        location = local.location
      }
    }
  }
}

resource "google_secret_manager_secret_version" "secret" {
  for_each = local.secret_files

  secret      = google_secret_manager_secret.secret[each.key].id
  secret_data = var.mesh.secrets[var.region][each.key].value

  deletion_policy = "ABANDON" # an edge that starts during an apply reads the former version, until there is the next
}

resource "google_secret_manager_secret_iam_member" "reader" {
  for_each = merge([for role in local.roles : {
    for file, s in local.secret_files : "${role} ${file}" => { role = role, file = file } if role == "issuer" || !s.issuer
  }]...)

  secret_id = google_secret_manager_secret.secret[each.value.file].id
  role      = "roles/secretmanager.secretAccessor"
  member    = "serviceAccount:${google_service_account.node[each.value.role].email}"
}

# A bucket's name has at most 63 characters, and must not resemble Google's name.
resource "google_storage_bucket" "recordings" {
  count = var.recordings ? 1 : 0

  name                        = "${length(local.prefix) <= 43 && !can(regex("g[o0]{2}g", local.prefix)) ? local.prefix : "mesh-${substr(sha256(local.prefix), 0, 8)}"}-recordings-${substr(sha256(google_compute_network.this.id), 0, 8)}"
  location                    = local.location
  labels                      = local.labels
  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"
}

resource "google_storage_bucket_iam_member" "recordings" {
  for_each = var.recordings ? local.roles : toset([])

  bucket = google_storage_bucket.recordings[0].name
  role   = "roles/storage.objectUser"
  member = "serviceAccount:${google_service_account.node[each.key].email}"
}

resource "google_storage_bucket_iam_member" "reader" {
  for_each = { for pair in setproduct(local.roles, range(length(var.buckets))) : join(" ", pair) => pair }

  bucket = var.buckets[each.value[1]]
  role   = "roles/storage.objectViewer"
  member = "serviceAccount:${google_service_account.node[each.value[0]].email}"
}
