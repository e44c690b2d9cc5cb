# Hetzner has no secret store, and a server's user data cannot change. So a running node gets its manifest by SSH.
resource "terraform_data" "manifest" {
  for_each = { for name, n in local.region.nodes : name => n if var.mesh.rollout.by_ssh }

  triggers_replace = [var.mesh.rollout.revision, hcloud_server.node[each.key].id]

  provisioner "local-exec" {
    command     = "sh '${path.module}/files/send' ${hcloud_primary_ip.ipv4[each.key].ip_address} ${hcloud_server.node[each.key].id}"
    environment = { MANIFEST = var.mesh.manifests[each.key] }
  }
}

locals {
  published = terraform_data.manifest # for rollout.tf
}
