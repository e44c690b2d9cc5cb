output "name" {
  description = "Name of the mesh."
  value       = var.name
}

output "regions" {
  description = "Input of the cloud modules, by region: machine type, nodes and edges, firewall rules."
  value = { for r in var.regions : r.name => {
    cloud    = r.cloud
    location = r.location
    size     = r.size
    arch     = r.arch
    disk_gb  = r.disk_gb
    nodes    = { for name, n in local.nodes : name => { index = n.index, hostname = n.hostname, issuer = n.issuer } if n.region == r.name }
    edges    = r.edges
  } }
}

output "nodes" {
  description = "Nodes with fixed names: hostname, URL for clients, region, and role in the mesh."
  value = { for name, n in local.nodes : name => {
    region    = n.region
    hostname  = n.hostname
    url       = local.merged[name].http.url
    ready_url = local.ready_urls[name]
    mesh      = n.seed
    issuer    = n.issuer
    bootstrap = n.bootstrap
  } }
}

output "voters" {
  description = "Number of nodes that will vote on room owners."
  value       = local.voters

  precondition {
    condition     = var.voters == null ? true : var.voters == local.voters
    error_message = "voters: ${coalesce(var.voters, 0)} are required, but these regions will have ${local.voters}: 5 with five regions, otherwise 3, and 1 in a mesh of one or two nodes. Change regions or voters."
  }
}

output "firewall" {
  description = "Firewall rules: protocol, port, sources and purpose."
  value       = concat(local.node_rules, local.encoder_listeners)

  precondition {
    condition     = length(local.taken_ports) == 0
    error_message = "encoders: ${join("; ", local.taken_ports)}. Choose another port."
  }
}

output "dns" {
  description = "Input of the DNS modules: names of the nodes, the entry and its name servers, and the port for readiness checks."
  value = {
    domain = var.domain
    entry  = var.entry
    nodes  = { for name, n in local.nodes : name => { hostname = n.hostname, region = n.region, location = local.regions[n.region].location, cloud = local.regions[n.region].cloud } }
    ready  = { path = "/readyz", port = var.ports.https, tls = !local.plain }
  }
}

output "dns_records" {
  description = "Records for a zone managed by hand, with the addresses of nodes in `addresses`. The clouds' DNS modules create all records themselves."
  value = concat(
    flatten([for name, a in var.addresses : concat(
      [{ name = local.nodes[name].hostname, type = "A", ttl = 300, values = [a.ipv4] }],
      a.ipv6 == null ? [] : [{ name = local.nodes[name].hostname, type = "AAAA", ttl = 300, values = [a.ipv6] }],
    )]),
    local.nameserver ? [{ name = var.entry.name, type = "NS", ttl = 3600, values = [for s in local.nameservers : "${local.nodes[s].hostname}."] }] : [],
  )
}

output "nameservers" {
  description = "Hostnames of the entry's name servers, from different regions first. Empty unless `entry.by` is meridian."
  value       = local.nameserver ? [for s in local.nameservers : local.nodes[s].hostname] : []
}

output "user_data" {
  description = "cloud-init of each node, and of a region's edges as `eu-west-edges`. Cloud modules replace `__IPV4__`, `__IPV6__` and `__DISK__`."
  value       = local.user_data
  sensitive   = true
}

output "secrets" {
  description = "Secrets for the cloud's store, by region: file name → name in the store, value in base64, and whether only issuers may read it."
  value = { for r in var.regions : r.name => merge({ for name, n in local.machines : "manifest-${name}" => {
    id     = local.secret_ids[name]["manifest-${name}"]
    value  = local.manifests[name]
    issuer = false
    } if n.region == r.name }, { for s in distinct(flatten([for name, n in local.machines : local.secret_names[name] if n.region == r.name])) : s => {
    id     = [for name, n in local.machines : local.secret_ids[name][s] if n.region == r.name && contains(local.secret_names[name], s)][0]
    value  = base64encode(s == "issuer.pem" ? local.issuer : local.shared_secrets[r.name][s])
    issuer = s == "issuer.pem"
  } }) if contains(keys(local.stores), r.cloud) }
  sensitive = true

  precondition {
    condition     = alltrue([for r, c in local.claims : try(c.uses, 1) >= local.joiners[r]])
    error_message = "join_tokens: ${nonsensitive(join("; ", [for r, c in local.claims : "the token of ${r} admits ${try(c.uses, 1)} nodes, but ${local.joiners[r]} may join" if try(c.uses, 1) < local.joiners[r]]))}. Make another with 'meridian ca token --uses NUMBER'."
  }
  precondition {
    condition     = length(distinct([for c in local.claims : c.ca])) <= 1
    error_message = "join_tokens: they belong to different mesh CAs. Create all with the same CA."
  }
}

output "api_keys" {
  description = "API keys of the mesh: key → secret."
  value       = local.api_keys
  sensitive   = true
}

output "files" {
  description = "All files of each node by path, as cloud-init writes them, for your own machines."
  value       = { for name in keys(local.nodes) : name => merge(local.public_files[name], local.secret_files[name]) }
  sensitive   = true
}

locals {
  anywhere    = ["0.0.0.0/0", "::/0"]
  nameservers = slice(local.seeds_by_index, 0, min(8, length(local.seeds_by_index)))

  node_rules = concat(
    [
      { name = "mesh", protocol = "udp", port = var.ports.mesh, from = local.anywhere, why = "other nodes: QUIC with mutual TLS" },
      { name = "media-udp", protocol = "udp", port = var.ports.media_udp, from = local.anywhere, why = "media of clients" },
      { name = "media-tcp", protocol = "tcp", port = var.ports.media_tcp, from = local.anywhere, why = "media of clients whose network blocks UDP" },
      { name = "clients", protocol = "tcp", port = var.ports.https, from = local.anywhere, why = "signalling, page, API and readiness" },
    ],
    var.tls.mode == "acme" && var.tls.challenge == "http-01" ? [
      { name = "acme", protocol = "tcp", port = 80, from = local.anywhere, why = "HTTP-01 challenges, and redirects to HTTPS" },
    ] : [],
    local.nameserver ? [
      { name = "dns-udp", protocol = "udp", port = 53, from = local.anywhere, why = "DNS of the mesh" },
      { name = "dns-tcp", protocol = "tcp", port = 53, from = local.anywhere, why = "DNS of the mesh, long answers" },
    ] : [],
    length(var.operators) == 0 ? [] : [
      { name = "ssh", protocol = "tcp", port = 22, from = var.operators, why = "operators" },
    ],
  )
  taken_ports = flatten([for l in local.encoder_listeners : [for rule in concat(local.node_rules, local.encoder_listeners) :
    "${l.name} has ${upper(l.protocol)} port ${l.port}, which is also that of the rule ${rule.name}" if rule.name != l.name && rule.protocol == l.protocol && rule.port == l.port
  ]])
}
