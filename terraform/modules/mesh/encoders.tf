# Listeners for encoders (docs/apps/ingress.md), and their firewall rules.

variable "encoders" {
  description = <<-EOT
    Lets encoders such as OBS push to every node and edge, from the networks in `from`: `{ from = ["203.0.113.0/24"] }`. `rtmp`, `rtmps` and `srt` are ports,
    and 0 closes one; `rtmps` is 1936 unless `tls.mode` is plain. `host` is the name in the encoders' URLs, by default the entry. Machines then install ffmpeg. Null: no listeners.
  EOT
  type = object({
    from  = list(string)
    rtmp  = optional(number, 1935)
    rtmps = optional(number)
    srt   = optional(number, 9000)
    host  = optional(string)
  })
  default = null

  validation {
    condition     = var.encoders == null ? true : try(length(var.encoders.from), 0) > 0
    error_message = "encoders.from: name the networks of your encoders, such as [\"203.0.113.0/24\"], or [\"0.0.0.0/0\", \"::/0\"] for all."
  }
  validation {
    condition     = try(alltrue([for n in var.encoders.from : try(cidrsubnet(n, 0, 0) == n, false)]), true)
    error_message = "encoders.from: write a network with its first address, in the shortest form: 203.0.113.0/24, 203.0.113.7/32 or 2001:db8::/48."
  }
  validation {
    condition     = var.encoders == null ? true : alltrue([for p in [var.encoders.rtmp, coalesce(var.encoders.rtmps, 0), var.encoders.srt] : p >= 0 && p <= 65535 && floor(p) == p])
    error_message = "encoders: rtmp, rtmps and srt must be ports from 1 to 65535, or 0 to close one."
  }
  validation {
    condition     = var.encoders == null ? true : var.tls.mode != "plain" || coalesce(var.encoders.rtmps, 0) == 0
    error_message = "encoders.rtmps: RTMPS uses the nodes' certificate, and with tls.mode = \"plain\" they have none. Leave it out, or choose another mode."
  }
  validation {
    condition     = try(var.encoders.host, null) == null ? true : can(regex("^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$", var.encoders.host))
    error_message = "encoders.host: write it as live.example.org, in lower case and without a scheme or a port."
  }
  validation {
    condition     = var.encoders == null || !anytrue([for key in ["rtmp", "rtmps", "srt"] : can(var.settings.ingress[key])])
    error_message = "encoders: settings.ingress has a listener too, which the firewall would not match. Move its port here."
  }
  validation {
    condition     = var.encoders == null ? true : try(var.credentials.seal_key, null) != null || can(var.settings.projects.seal_key) || can(var.secret_settings["projects.seal_key"])
    error_message = "encoders: the nodes need a key that encrypts stream keys. Set credentials, or secret_settings = { \"projects.seal_key\" = var.key } with a key from 'openssl rand -hex 32'."
  }
}

locals {
  encoder_listeners = var.encoders == null ? [] : [for l in [
    { name = "rtmp", protocol = "tcp", port = var.encoders.rtmp },
    { name = "rtmps", protocol = "tcp", port = coalesce(var.encoders.rtmps, local.plain ? 0 : 1936) },
    { name = "srt", protocol = "udp", port = var.encoders.srt },
  ] : merge(l, { from = distinct(var.encoders.from), why = "encoders: ${upper(l.name)}" }) if l.port != 0]

  # The entry leads an encoder to its nearest edge. Without a host, a node gives out its own name.
  ingress = var.encoders == null ? {} : merge(
    { for l in local.encoder_listeners : l.name => "[::]:${l.port}" },
    { host = try(coalesce(var.encoders.host, try(var.entry.name, null)), null) },
  )
}
