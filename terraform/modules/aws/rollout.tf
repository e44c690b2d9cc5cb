# The modules of the other clouds link to this file.

# An apply waits until the running nodes have taken a change, and fails if one has not. The first apply has none to wait for.
resource "terraform_data" "first_apply" {
  input = plantimestamp()

  lifecycle {
    ignore_changes = [input]
  }
}

resource "terraform_data" "rollout" {
  count = var.mesh.rollout.minutes > 0 && length(var.mesh.rollout.nodes) > 0 ? 1 : 0

  triggers_replace = var.mesh.rollout.revision
  depends_on       = [local.published]

  provisioner "local-exec" {
    command     = terraform_data.first_apply.input == plantimestamp() ? "exit 0" : "sh '${path.module}/../mesh/files/await'"
    environment = { REVISION = var.mesh.rollout.revision, NODES = join(" ", var.mesh.rollout.nodes), MINUTES = var.mesh.rollout.minutes }
  }
}
