variable "mesh" {
  description = "The mesh: `module.mesh`."
  type = object({
    name = string
    regions = map(object({
      cloud    = string
      location = string
      size     = string
      arch     = string
      disk_gb  = number
      nodes    = map(object({ index = number, hostname = string, issuer = bool }))
      edges    = object({ min = number, max = number, target_cpu = number })
    }))
    firewall  = list(object({ name = string, protocol = string, port = number, from = list(string), why = string }))
    user_data = map(string)
    rollout   = optional(object({ revision = string, nodes = list(string), minutes = number, by_ssh = bool }), { revision = "", nodes = [], minutes = 0, by_ssh = false })
    manifests = optional(map(string))
  })
}

variable "region" {
  description = "Region of the mesh to create, by its name in the mesh: `eu-west`."
  type        = string

  validation {
    condition     = try(var.mesh.regions[var.region].cloud, "") == "hetzner"
    error_message = "region: the mesh has no region ${var.region} with cloud = \"hetzner\"."
  }
  # Only a mocked provider has no locations at all.
  validation {
    condition     = try(var.mesh.regions[var.region].cloud, "") != "hetzner" || length(data.hcloud_locations.all.locations) == 0 ? true : contains(data.hcloud_locations.all.locations[*].name, var.mesh.regions[var.region].location)
    error_message = "location: Hetzner has no location ${try(var.mesh.regions[var.region].location, "")}. It has ${join(", ", data.hcloud_locations.all.locations[*].name)}."
  }
}

variable "size" {
  description = "Default server type."
  type        = string
  default     = null
}

variable "image" {
  description = "Server image with cloud-init, systemd and apt."
  type        = string
  default     = "debian-12"
}

variable "ssh_keys" {
  description = "Names of SSH keys in the project. Without one, Hetzner mails a root password for each server."
  type        = list(string)
  default     = []
}

variable "labels" {
  description = "Labels of all resources."
  type        = map(string)
  default     = {}
}
