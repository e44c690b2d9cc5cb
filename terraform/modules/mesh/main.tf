locals {
  regions = { for r in var.regions : r.name => r }
  system  = "${path.module}/files/systemd" # a link to deploy/systemd

  # All nodes with fixed names, in the order of regions: eu-west-1, eu-west-2, us-east-1, …
  node_list = flatten([for r in var.regions : [for i in range(r.nodes) : {
    name   = "${r.name}-${i + 1}"
    region = r.name
    index  = i
  }]])
  # The first nodes of the first regions have the issuer. The very first starts the mesh if there is none.
  issuers = { for i, r in var.regions : "${r.name}-1" => i == 0 if i < var.issuers }
  joiners = { for r in var.regions : r.name => r.nodes - (contains(keys(local.issuers), "${r.name}-1") ? 1 : 0) + try(r.edges.max, 0) }
  voters  = length(var.regions) >= 5 ? 5 : length(local.node_list) >= 3 ? 3 : 1

  nodes = { for n in local.node_list : n.name => merge(n, {
    hostname  = "${n.name}.${var.domain}"
    client    = "${n.name}.${local.client_domain}"
    issuer    = contains(keys(local.issuers), n.name)
    bootstrap = lookup(local.issuers, n.name, false)
    ipv4      = try(var.addresses[n.name].ipv4, local.marks.ipv4)
    ipv6      = try(var.addresses[n.name].ipv6, local.regions[n.region].cloud == "none" ? null : local.marks.ipv6)
    seed      = "${try(var.addresses[n.name].ipv4, "${n.name}.${var.domain}")}:${var.ports.mesh}"
  }) }
  edges = { for r in var.regions : r.name => {
    name      = local.marks.node
    region    = r.name
    index     = 0
    hostname  = "${local.marks.node}.${try(var.entry.name, var.domain)}"
    client    = "${local.marks.node}.${try(var.entry.name, var.domain)}"
    issuer    = false
    bootstrap = false
    ipv4      = local.marks.ipv4
    ipv6      = null
    seed      = ""
  } if r.edges != null }

  # Placeholders for values known later: to cloud modules after reserving addresses, to an edge when it starts.
  marks = { ipv4 = "__IPV4__", ipv6 = "__IPV6__", node = "__NODE__", disk = "__DISK__" }

  # Up to five nodes to join through, from different regions first.
  seeds_by_index = [for s in sort([for n in local.nodes : format("%02d %s", n.index, n.name)]) : split(" ", s)[1]]

  seeds = { for name, n in local.machines : name => (
    var.edge_seeds == "entry" && !contains(keys(local.nodes), name)
    ? [local.nodes["${n.region}-1"].seed, "${try(var.entry.name, var.domain)}:${var.ports.mesh}"]
    : slice([for s in local.seeds_by_index : local.nodes[s].seed if s != name], 0, min(5, length(local.nodes) - (contains(keys(local.nodes), name) ? 1 : 0)))
  ) }

  # DNS-01 works only for names in the mesh's own zone, so clients use those names then.
  client_domain = var.tls.mode == "acme" && var.tls.challenge == "dns-01" ? try(var.entry.name, var.domain) : var.domain

  machines = merge(local.nodes, { for r, e in local.edges : "${r}-edges" => e })
}

locals {
  # Hetzner's provider deletes a server 31 s after asking it to stop (hcloud_server, shutdown_before_deletion).
  longest_drain = { hetzner = 25 }
}

# Configuration of a node by sections of deploy/meridian.yaml, without keys that are null.
locals {
  nameserver = try(var.entry.by, "") == "meridian"
  plain      = var.tls.mode == "plain"
  scheme     = local.plain ? "ws" : "wss"
  port       = var.ports.https == (local.plain ? 80 : 443) ? "" : ":${var.ports.https}"

  config = { for name, n in local.machines : name => {
    node = {
      id             = n.name
      region         = n.region
      latitude       = local.regions[n.region].latitude
      longitude      = local.regions[n.region].longitude
      drain_deadline = "${min(var.drain_seconds, lookup(local.longest_drain, local.regions[n.region].cloud, var.drain_seconds))}s"
    }
    data_dir  = "/var/lib/meridian"
    keys_file = "/etc/meridian/keys.yaml"
    limits    = { participants = local.regions[n.region].capacity }
    mesh = {
      listen          = "0.0.0.0:${var.ports.mesh}"
      advertise       = "${n.ipv4}:${var.ports.mesh}"
      seeds           = local.seeds[name]
      bootstrap       = n.bootstrap ? true : null
      issuer          = n.issuer && local.has_issuer ? "/etc/meridian/issuer.pem" : null
      join_token_file = !n.issuer && contains(local.tokened, n.region) ? "/etc/meridian/join-token" : null
    }
    http = {
      listen = "[::]:${var.ports.https}"
      url    = "${local.scheme}://${n.client}${local.port}"
      # A node with dns.zone derives it.
      shared_url = try(var.entry.by, "") == "cloud" ? "${local.scheme}://${var.entry.name}${local.port}" : null
      tls = {
        mode = var.tls.mode
        cert = var.tls.mode == "files" ? "/etc/meridian/tls.crt" : null
        key  = var.tls.mode == "files" ? "/etc/meridian/tls.key" : null
        acme = var.tls.mode != "acme" ? null : { for k, v in {
          domains   = concat([n.client], var.entry == null ? [] : [var.entry.name])
          email     = var.tls.email
          directory = var.tls.directory
          challenge = var.tls.challenge
        } : k => v if v != "" }
      }
    }
    media = {
      udp_port  = var.ports.media_udp
      tcp_port  = var.ports.media_tcp
      addresses = [for a in [n.ipv4, n.ipv6] : a if a != null]
    }
    # The parent zone delegates to nodes with fixed names, so edges run no DNS server.
    dns     = !local.nameserver ? {} : merge({ zone = var.entry.name }, contains(keys(local.nodes), name) ? { listen = "[::]:53" } : {})
    ingress = local.ingress
    log     = { format = "json" }
  } }

  # Settings are merged two levels deep.
  merged = { for name, c in local.config : name => merge(
    { for section, keys in c : section => keys if !can(keys(keys)) },
    { for section in distinct(concat([for s, keys in c : s if can(keys(keys))], keys(var.settings))) : section => {
      for k, v in merge(try(c[section], {}), try(var.settings[section], {})) : k => try({ for kk in keys(v) : kk => v[kk] if v[kk] != null }, v) if v != null
    } if section != "webhooks" },
    { for section, list in var.settings : section => list if section == "webhooks" },
  ) }
  yaml = { for name, c in local.merged : name => join("", [
    "# ${c.node.id} of the mesh ${var.name}, written by Terraform. deploy/meridian.yaml explains every key.\n",
    replace(yamlencode({ for k, v in c : k => v if try(length(v), 1) > 0 }), "/(?m)^([ -]*)\"([a-z0-9_]+)\":/", "$1$2:"),
  ]) }
}
