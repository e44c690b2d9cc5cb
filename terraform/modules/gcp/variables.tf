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
    dns       = object({ ready = object({ port = number, tls = bool }) })
    secrets   = map(map(object({ id = string, value = string, issuer = bool })))
  })
}

variable "region" {
  description = "Region of the mesh to create, by its name in the mesh: `eu-west`."
  type        = string

  validation {
    condition     = try(var.mesh.regions[var.region].cloud, "") == "gcp"
    error_message = "region: the mesh has no region ${var.region} with cloud = \"gcp\"."
  }
}

variable "size" {
  description = "Default machine type."
  type        = string
  default     = null
}

variable "image" {
  description = "Machine image with cloud-init, systemd and apt. The newest Ubuntu 24.04 by default; Google's images of Debian have no cloud-init."
  type        = string
  default     = null

  validation {
    condition     = var.image == null ? true : !can(regex("(^|/)debian-cloud/|^debian-[0-9]+(-arm64)?$", var.image))
    error_message = "image: Google's images of Debian have no cloud-init, so nothing would be installed. Use one of ubuntu-os-cloud or your own."
  }
}

variable "zones" {
  description = "Zones for nodes and edges. Default: up to three of the region with the machine type, chosen at the first apply."
  type        = list(string)
  default     = null
}

variable "network" {
  description = "Private network of the region. Regions may use the same one, since nodes communicate by public addresses."
  type        = string
  default     = "10.72.0.0/20"

  validation {
    condition     = can(cidrhost(var.network, 0)) && !strcontains(var.network, ":")
    error_message = "network: must be an IPv4 network, such as 10.72.0.0/20."
  }
}

variable "recordings" {
  description = "Create a bucket for recordings, writable for the nodes."
  type        = bool
  default     = true
}

variable "buckets" {
  description = "Names of further buckets that the machines may read."
  type        = list(string)
  default     = []
}

variable "labels" {
  description = "Labels of all resources that support them."
  type        = map(string)
  default     = {}
}

variable "check_quotas" {
  description = "Refuse a plan that needs more addresses or vCPUs than the project's quotas allow. It needs the service cloudquotas.googleapis.com."
  type        = bool
  default     = false
  nullable    = false
}
