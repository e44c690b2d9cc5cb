variable "name" {
  description = "Name of the mesh, and prefix of cloud resources, secrets and buckets."
  type        = string
  default     = "meridian"

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{0,18}[a-z0-9]$", var.name))
    error_message = "name: must be 2 to 20 characters of a-z, 0-9 and inner hyphens, and begin with a letter."
  }
}

variable "domain" {
  description = "Domain of the nodes' names, such as `eu-west-1.mesh.example.org`. It must be in a zone of yours."
  type        = string

  validation {
    condition     = can(regex("^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$", var.domain))
    error_message = "domain: write it as mesh.example.org, in lower case and without a dot at the end."
  }
}

variable "entry" {
  description = <<-EOT
    Name that all clients connect to. `by = "meridian"`: `name` is delegated to the nodes, which answer with the edges nearest
    to the client, autoscaled ones included. `by = "cloud"`: the cloud's DNS routes by latency. Null: clients use `POST /v1/edge` of a node instead.
  EOT
  type = object({
    name = string
    by   = optional(string, "meridian")
  })
  default = null

  validation {
    condition     = var.entry == null ? true : can(regex("^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$", var.entry.name))
    error_message = "entry.name: write it as call.example.org, in lower case and without a dot at the end."
  }
  validation {
    condition     = var.entry == null ? true : contains(["meridian", "cloud"], var.entry.by)
    error_message = "entry.by: \"meridian\" (the nodes answer the name themselves) or \"cloud\" (latency routing of the cloud's DNS)."
  }
  validation {
    condition     = var.entry == null ? true : var.entry.name != var.domain && !endswith(var.domain, ".${var.entry.name}")
    error_message = "entry.name: domain must not be inside it, because the delegation would hide the names of the nodes. Use siblings: call.example.org and mesh.example.org."
  }
}

variable "regions" {
  description = <<-EOT
    Regions of the mesh. Clients see `name`; `location` is the cloud's name (`eu-west-1`, `europe-west1`, `fsn1`). `nodes` have fixed names, addresses
    and disks; `edges` are added and removed with the load (aws and gcp). `size` is the cloud's machine type, `arch` its CPU architecture, and `capacity` the participants that a node takes (`limits.participants`). Coordinates are optional for the region
    names that Meridian knows (us-east, eu-west, ap-south, …).
  EOT
  type = list(object({
    name      = string
    cloud     = optional(string, "none")
    location  = optional(string, "")
    nodes     = optional(number, 1)
    size      = optional(string)
    arch      = optional(string, "amd64")
    disk_gb   = optional(number, 10)
    capacity  = optional(number)
    latitude  = optional(number)
    longitude = optional(number)
    edges = optional(object({
      min        = optional(number, 1)
      max        = number
      target_cpu = optional(number, 50)
    }))
  }))

  validation {
    condition     = length(var.regions) > 0
    error_message = "regions: at least one is required."
  }
  validation {
    condition     = length(distinct(var.regions[*].name)) == length(var.regions)
    error_message = "regions: ${join(", ", distinct([for r in var.regions : r.name if length([for o in var.regions : o if o.name == r.name]) > 1]))} occurs twice. Use unique names, or increase a region's number of nodes."
  }
  validation {
    condition     = alltrue([for r in var.regions : can(regex("^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$", r.name))])
    error_message = "regions: a name must be 1 to 32 characters of a-z, 0-9 and inner hyphens, such as eu-west."
  }
  validation {
    condition     = alltrue([for r in var.regions : contains(["aws", "gcp", "hetzner", "none"], r.cloud)])
    error_message = "regions: cloud must be aws, gcp, hetzner, or none for your own machines."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.cloud == "none" || r.location != ""])
    error_message = "regions: location must be the cloud's name of it, such as eu-west-1 (aws), europe-west1 (gcp) or fsn1 (hetzner)."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.nodes >= 1 && r.nodes <= 99 && floor(r.nodes) == r.nodes])
    error_message = "regions: nodes must be a whole number from 1 to 99. To leave a region, remove it from the list."
  }
  validation {
    condition     = alltrue([for r in var.regions : contains(["amd64", "arm64"], r.arch)])
    error_message = "regions: arch must be amd64 or arm64."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.disk_gb >= 10 && floor(r.disk_gb) == r.disk_gb])
    error_message = "regions: disk_gb must be a whole number, 10 or more (the smallest disk that all clouds offer)."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.capacity == null ? true : r.capacity >= 1 && floor(r.capacity) == r.capacity])
    error_message = "regions: capacity must be a whole number of participants, 1 or more. Leave it out for no limit."
  }
  validation {
    condition     = alltrue([for r in var.regions : (r.latitude == null) == (r.longitude == null)])
    error_message = "regions: set both latitude and longitude, or neither."
  }
  validation {
    condition     = alltrue([for r in var.regions : abs(coalesce(r.latitude, 0)) <= 90 && abs(coalesce(r.longitude, 0)) <= 180])
    error_message = "regions: latitude must be -90 to 90 degrees, longitude -180 to 180."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.edges == null ? true : r.edges.min >= 1 && r.edges.min <= r.edges.max && r.edges.target_cpu >= 10 && r.edges.target_cpu <= 90])
    error_message = "regions: edges needs 1 ≤ min ≤ max (an empty group has no load and would never grow) and a target_cpu of 10 to 90 percent."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.edges == null || contains(["aws", "gcp"], r.cloud)])
    error_message = "regions: edges need the autoscaling of aws or gcp. Elsewhere increase nodes."
  }
  validation {
    condition     = alltrue([for r in var.regions : r.edges == null]) || try(var.entry.by, "") == "meridian"
    error_message = "regions: autoscaled edges have no records in your zone. Set entry = { name = \"call.example.org\", by = \"meridian\" }, so that the nodes resolve their names."
  }
}

variable "edge_seeds" {
  description = "What autoscaled edges join through. `entry`: the first node of their region, and the entry. `nodes`: up to five nodes of all regions, so the edges' template changes when nodes come and go."
  type        = string
  default     = "nodes"

  validation {
    condition     = contains(["entry", "nodes"], var.edge_seeds)
    error_message = "edge_seeds: must be entry or nodes."
  }
}

variable "voters" {
  description = "Expected number of voters on room owners: 1, 3 or 5. Meridian chooses them itself; this value only checks that `regions` suffice. Null: no check."
  type        = number
  default     = null

  validation {
    condition     = var.voters == null ? true : contains([1, 3, 5], var.voters)
    error_message = "voters: must be 1, 3 or 5. An even number tolerates no more failures than the odd one below it, and more than 5 only slow voting down."
  }
}

variable "binary" {
  description = "Download of the binary for each CPU architecture (`amd64`, `arm64`): URL of the binary or of a .tar.gz with it, and its SHA-256. With `bucket_location`, the URL is in a private bucket of the machines' cloud."
  type        = map(object({ url = string, sha256 = string, bucket_location = optional(string) }))

  validation {
    condition     = alltrue([for b in values(var.binary) : startswith(b.url, "https://")])
    error_message = "binary: the url must begin with https://."
  }
  validation {
    condition     = alltrue([for b in values(var.binary) : can(regex("^[0-9a-f]{64}$", b.sha256))])
    error_message = "binary: sha256 must be 64 hexadecimal digits in lower case, as printed by sha256sum."
  }
  validation {
    condition     = alltrue([for r in var.regions : contains(keys(var.binary), r.arch)])
    error_message = "binary: no program for ${join(", ", setsubtract(var.regions[*].arch, keys(var.binary)))}, which a region needs."
  }
}

variable "ports" {
  description = "Ports of every node. `https` is the port for clients: 80 or a high port with `tls.mode = \"plain\"`."
  type = object({
    https     = optional(number, 443)
    mesh      = optional(number, 7946)
    media_udp = optional(number, 7882)
    media_tcp = optional(number, 7881)
  })
  default = {}

  validation {
    condition     = alltrue([for p in values(var.ports) : p >= 1 && p <= 65535 && floor(p) == p])
    error_message = "ports: must be whole numbers from 1 to 65535."
  }
  validation {
    condition     = var.ports.mesh != var.ports.media_udp && var.ports.https != var.ports.media_tcp
    error_message = "ports: two ports are the same: mesh and media_udp are both UDP, https and media_tcp both TCP."
  }
}

variable "addresses" {
  description = <<-EOT
    Known addresses of nodes: `{ "eu-west-1" = { ipv4 = "203.0.113.10", ipv6 = "2001:db8::10" } }`. Required for your own
    machines (`cloud = "none"`); the cloud modules reserve addresses themselves.
  EOT
  type = map(object({
    ipv4 = string
    ipv6 = optional(string)
  }))
  default = {}

  validation {
    condition     = alltrue([for a in values(var.addresses) : can(cidrhost("${a.ipv4}/32", 0)) && !strcontains(a.ipv4, ":")])
    error_message = "addresses: ipv4 must be an address such as 203.0.113.10, without a port."
  }
  validation {
    condition     = alltrue([for a in values(var.addresses) : a.ipv6 == null ? true : can(cidrhost("${a.ipv6}/128", 0)) && strcontains(a.ipv6, ":")])
    error_message = "addresses: ipv6 must be an address such as 2001:db8::10, without brackets and port."
  }
  validation {
    condition     = length(setsubtract(flatten([for r in var.regions : [for i in range(r.nodes) : "${r.name}-${i + 1}"] if r.cloud == "none"]), keys(var.addresses))) == 0
    error_message = "addresses: set the address of ${join(", ", setsubtract(flatten([for r in var.regions : [for i in range(r.nodes) : "${r.name}-${i + 1}"] if r.cloud == "none"]), keys(var.addresses)))}, or the cloud of the region."
  }
  validation {
    condition     = length(distinct(values(var.addresses)[*].ipv4)) == length(var.addresses)
    error_message = "addresses: two nodes have the same ipv4."
  }
  validation {
    condition     = length(setsubtract(keys(var.addresses), flatten([for r in var.regions : [for i in range(r.nodes) : "${r.name}-${i + 1}"]]))) == 0
    error_message = "addresses: no such node: ${join(", ", setsubtract(keys(var.addresses), flatten([for r in var.regions : [for i in range(r.nodes) : "${r.name}-${i + 1}"]])))}. A node's name is its region and a number from 1: eu-west-1."
  }
}

variable "tls" {
  description = <<-EOT
    TLS for clients. `acme` obtains certificates automatically (`challenge`: http-01, tls-alpn-01 or dns-01, which needs `entry.by = "meridian"`);
    `files` uses `tls_certificate`; `plain` is for nodes behind a proxy with TLS.
  EOT
  type = object({
    mode      = optional(string, "acme")
    email     = optional(string, "")
    directory = optional(string, "")
    challenge = optional(string, "tls-alpn-01")
  })
  default = {}

  validation {
    condition     = contains(["acme", "files", "plain"], var.tls.mode)
    error_message = "tls.mode: must be acme, files or plain."
  }
  validation {
    condition     = contains(["http-01", "tls-alpn-01", "dns-01"], var.tls.challenge)
    error_message = "tls.challenge: must be http-01, tls-alpn-01 or dns-01."
  }
  validation {
    condition     = var.tls.mode != "acme" || var.tls.challenge != "tls-alpn-01" || var.ports.https == 443
    error_message = "tls.challenge: tls-alpn-01 works on port 443 only. Set ports.https = 443 or another challenge."
  }
  validation {
    condition     = var.tls.mode != "acme" || var.tls.challenge != "dns-01" || try(var.entry.by, "") == "meridian"
    error_message = "tls.challenge: dns-01 needs the nodes' own DNS. Set entry = { name = \"call.example.org\", by = \"meridian\" } or another challenge."
  }
}

variable "settings" {
  description = "Further configuration of the nodes, by sections of deploy/meridian.yaml: `{ rooms = { max_participants = 50 } }`. It overrides this module's values, and is part of the machines' user data. They install ffmpeg with `ingress`, and with `recording` unless workers compose."
  type        = any
  default     = {}

  validation {
    condition     = alltrue([for s in keys(var.settings) : contains(["node", "mesh", "http", "dns", "media", "turn", "geo", "rooms", "webhooks", "calls", "auth", "console", "recording", "ingress", "projects", "sessions", "backup", "limits", "log", "audit", "trace"], s)])
    error_message = "settings: sections are node, mesh, http, dns, media, turn, geo, rooms, webhooks, calls, auth, console, recording, ingress, projects, sessions, backup, limits, log, audit and trace (deploy/meridian.yaml explains them)."
  }
}

variable "operators" {
  description = "Networks with access to SSH, such as `203.0.113.0/24`. Default: none."
  type        = list(string)
  default     = []

  validation {
    condition     = alltrue([for n in var.operators : can(cidrhost(n, 0))])
    error_message = "operators: must be networks such as 203.0.113.0/24 or 2001:db8::/48."
  }
}

variable "ssh_authorized_keys" {
  description = "Public keys that may log in as root from `operators`: `[file(\"~/.ssh/id_ed25519.pub\")]`."
  type        = list(string)
  default     = []

  validation {
    condition     = alltrue([for key in var.ssh_authorized_keys : can(regex("^(ssh|ecdsa|sk)-\\S+ AAAA.+$", trimspace(key)))])
    error_message = "ssh_authorized_keys: each must be the text of a .pub file, not its name or the private key."
  }
}

variable "drain_seconds" {
  description = "Seconds in which a removed node moves its clients to others. At most 75, since clouds stop a machine after 90 s. Hetzner stops it after 31 s, so nodes there use at most 25."
  type        = number
  default     = 60

  validation {
    condition     = var.drain_seconds >= 5 && var.drain_seconds <= 75
    error_message = "drain_seconds: must be 5 to 75. A cloud turns a machine off 90 s after asking it to stop."
  }
}
