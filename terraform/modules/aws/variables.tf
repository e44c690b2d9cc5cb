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
    secrets   = map(map(object({ id = string, value = string, issuer = bool })))
  })
}

variable "region" {
  description = "Region of the mesh to create, by its name in the mesh: `eu-west`."
  type        = string

  validation {
    condition     = try(var.mesh.regions[var.region].cloud, "") == "aws"
    error_message = "region: the mesh has no region ${var.region} with cloud = \"aws\"."
  }
  validation {
    condition     = try(var.mesh.regions[var.region].cloud, "") != "aws" ? true : alltrue([for enabled in data.aws_regions.enabled : contains(enabled.names, var.mesh.regions[var.region].location)])
    error_message = "location: AWS has no region ${try(var.mesh.regions[var.region].location, "")}, or this account has not enabled it ('aws account enable-region'). It can use ${join(", ", flatten(data.aws_regions.enabled[*].names))}."
  }
}

variable "size" {
  description = "Default instance type. It must be of the Nitro family, like all since 2018."
  type        = string
  default     = null
}

variable "image" {
  description = "Machine image with cloud-init, systemd and apt. The newest Debian 12 by default."
  type        = string
  default     = null
}

variable "zones" {
  description = "Availability zones for nodes and edges. Default: up to three of the region with the instance type, chosen at the first apply."
  type        = list(string)
  default     = null
}

variable "network" {
  description = "Private network of the region's VPC. Regions may use the same one, unless they share a `database`. A change replaces the region's machines."
  type        = string
  default     = "10.71.0.0/16"

  validation {
    condition     = can(cidrsubnet(var.network, 8, 0)) && !strcontains(var.network, ":")
    error_message = "network: must be an IPv4 network with space for subnets, such as 10.71.0.0/16."
  }
}

variable "recordings" {
  description = "Create a bucket for recordings, writable for the nodes."
  type        = bool
  default     = true
}

variable "buckets" {
  description = "ARNs of further buckets that the nodes may read and write."
  type        = list(string)
  default     = []
}

variable "tags" {
  description = "Tags of all resources."
  type        = map(string)
  default     = {}
}

variable "check_quotas" {
  description = "Refuse a plan for a region that the account has not enabled, or one that adds more addresses or vCPUs than its quotas allow. Set false if Terraform may not read these."
  type        = bool
  default     = true
  nullable    = false
}
