# Running machines follow an apply by their manifests: see files/update.

variable "rollout_minutes" {
  description = "How long an apply waits for each node to take a change. 0: it does not wait, and the nodes roll the change out all the same."
  type        = number
  default     = 20

  validation {
    condition     = var.rollout_minutes >= 0 && floor(var.rollout_minutes) == var.rollout_minutes
    error_message = "rollout_minutes: must be a whole number, 0 or more."
  }
}

locals {
  ready_urls = { for name, n in local.nodes : name => "${local.plain ? "http" : "https"}://${n.client}${local.port}/readyz" }
  rolling    = [for n in local.node_list : n.name if local.has_store[n.name] || local.regions[n.region].cloud == "hetzner" && var.updates_by_ssh]
  revision   = substr(nonsensitive(sensitive(sha256(jsonencode([local.updated_files, local.secret_files])))), 0, 12)

  rollout_conf = { for name, n in local.machines : name => join("", [for k, v in {
    REVISION       = local.revision
    NODES          = join(" ", [for other in local.rolling : local.ready_urls[other]])
    SELF           = lookup(local.ready_urls, name, "")
    SUMS           = join(" ", [for s in local.secret_names[name] : "${s}=${sha256(local.secret_files[name]["/etc/meridian/${s}"])}"])
    SPREAD_SECONDS = contains(keys(local.nodes), name) ? 0 : min(600, 60 * (local.regions[n.region].edges.max - 1))
  } : "${k}='${v}'\n"]) }

  manifests = { for name in keys(local.machines) : name => base64gzip(join("", [for path, text in merge(
    local.updated_files[name],
    local.has_store[name] ? {} : local.secret_files[name],
    { "${local.lib}/rollout.conf" = local.rollout_conf[name] },
  ) : "${path} ${replace(replace(replace(text, "\\", "\\\\"), "\n", "\\n"), "/^ /", "\\0040")}$\n"])) }
}

variable "updates_by_ssh" {
  description = "Send changes to running nodes at Hetzner, which has no secret store, with the `ssh` of the machine that applies. It must be in `operators`, and have root's key."
  type        = bool
  default     = false

  validation {
    condition     = !var.updates_by_ssh || length(var.operators) > 0
    error_message = "updates_by_ssh: the firewall lets nobody reach SSH. Put the network of the machine that applies into operators."
  }
}

output "rollout" {
  description = "Input of the cloud modules: the revision, and the nodes that an apply waits for."
  value       = { revision = local.revision, nodes = [for name in local.rolling : local.ready_urls[name]], minutes = var.rollout_minutes, by_ssh = var.updates_by_ssh }
}

output "manifests" {
  description = "Input of the module hetzner: what each machine needs for that revision."
  value       = local.manifests
  sensitive   = true
}
