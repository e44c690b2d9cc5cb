# Files of each machine, and the cloud-init that writes them.

locals {
  # These clouds have a store for secrets, which a machine reads with its own identity. Elsewhere secrets are in the user data.
  stores = {
    aws = { metadata = "http://169.254.169.254", url = "https://ssm.%s.amazonaws.com" }
    gcp = { metadata = "http://169.254.169.254", url = "https://secretmanager.googleapis.com" }
  }

  has_store = { for name, n in local.machines : name => contains(keys(local.stores), local.regions[n.region].cloud) }
  lib       = "/usr/local/lib/meridian"

  # Secrets of a region's nodes by file name. The issuer is separate: only few nodes may read it.
  shared_secrets = { for r in var.regions : r.name => merge(
    { "keys.yaml" = yamlencode(local.api_keys) },
    contains(local.tokened, r.name) ? { "join-token" = "${trimspace(local.join_tokens[r.name])}\n" } : {},
    local.platform_files,
    var.tls.mode == "files" ? { "tls.crt" = var.tls_certificate.cert, "tls.key" = var.tls_certificate.key } : {},
  ) }
  secret_names = { for name, n in local.machines : name => concat(
    ["keys.yaml"],
    !n.issuer && contains(local.tokened, n.region) ? ["join-token"] : [],
    local.platform_file_names,
    var.tls.mode == "files" ? ["tls.crt", "tls.key"] : [],
    n.issuer && local.has_issuer ? ["issuer.pem"] : [],
  ) }
  # Names in the store: /meridian/eu-west/keys.yaml, or with dashes where slashes are not allowed. The issuer has another prefix. AWS reserves
  # names that begin with aws or ssm.
  secret_ids = { for name, n in local.machines : name => { for s in concat(local.secret_names[name], ["manifest-${name}"]) : s =>
    local.regions[n.region].cloud == "gcp"
    ? replace("${var.name}-${s == "issuer.pem" ? "issuer-" : ""}${n.region}-${s}", ".", "-")
    : "/${can(regex("^(aws|ssm)", var.name)) ? "mesh-" : ""}${var.name}${s == "issuer.pem" ? "-issuer" : ""}/${n.region}/${s}"
  } }

  install_conf = { for name, n in local.machines : name => join("", [for k, v in merge(
    { REGION = n.region, BINARY_URL = var.binary[local.regions[n.region].arch].url, BINARY_SHA256 = var.binary[local.regions[n.region].arch].sha256 },
    contains(keys(local.nodes), name) && local.regions[n.region].cloud != "none" ? { DISK = local.marks.disk } : {},
    contains(keys(local.nodes), name) ? {} : { EDGE = local.regions[n.region].cloud },
    local.regions[n.region].cloud == "none" ? {} : {
      MANIFEST     = local.has_store[name] ? local.secret_ids[name]["manifest-${name}"] : "/var/lib/meridian-update/manifest"
      LOCAL_URL    = "${local.plain ? "http" : "https"}://127.0.0.1:${var.ports.https}/readyz"
      SECRET_FILES = join(" ", local.secret_names[name])
    },
    local.needs_ffmpeg ? { FFMPEG = "true" } : {},
    local.database_ca_url == null ? {} : { DATABASE_CA_URL = local.database_ca_url },
    var.binary[local.regions[n.region].arch].bucket_location == null ? {} : { BINARY_BUCKET = var.binary[local.regions[n.region].arch].bucket_location },
    !local.has_store[name] ? {} : {
      STORE     = local.regions[n.region].cloud
      METADATA  = local.stores[local.regions[n.region].cloud].metadata
      STORE_URL = replace(local.stores[local.regions[n.region].cloud].url, "%s", local.regions[n.region].location)
      LOCATION  = local.regions[n.region].location
      SECRETS   = join(" ", [for file in sort(local.secret_names[name]) : "${file}=${local.secret_ids[name][file]}"])
    }
  ) : "${k}='${v}'\n"]) }

  # User data has at most 16 KiB at AWS, so machines get these without their comments.
  shipped = { for name in [
    "common", "install", "update", "meridian-update.service", "meridian-update.timer", "systemd/meridian.service",
  ] : basename(name) => replace(file("${path.module}/files/${name}"), "/(?m)^\\t*#( .*)?\\n/", "") }

  # An apply changes these on running machines.
  updated_files = { for name, n in local.machines : name => merge(
    {
      "/etc/meridian/meridian.yaml"          = local.yaml[name]
      "/etc/systemd/system/meridian.service" = local.shipped["meridian.service"]
      "/usr/lib/sysusers.d/meridian.conf"    = file("${local.system}/meridian.sysusers.conf")
      "/etc/sysctl.d/90-meridian.conf"       = file("${local.system}/meridian.sysctl.conf")
      "/usr/local/lib/meridian/install.conf" = local.install_conf[name]
    },
    local.regions[n.region].cloud == "none" ? {} : {
      "/etc/ssh/meridian-root" = join("", [for key in var.ssh_authorized_keys : "${trimspace(key)}\n"])
      # These are variables, because release 0.3 ignores an unknown variable but rejects an unknown key.
      "/etc/systemd/system/meridian.service.d/terraform.conf" = join("\n", [
        "[Service]",
        "Environment=MERIDIAN_NODE_ROLLOUT_FILE=/var/lib/meridian-update/state",
        "Environment=MERIDIAN_HTTP_TLS_ACME_WILDCARD=${length(local.edges) > 0 ? "true" : ""}\n",
      ])
    },
    contains(keys(local.nodes), name) ? {} : {
      # node.ephemeral is a variable, because release 0.3 ignores an unknown variable but rejects an unknown key.
      "/etc/systemd/system/meridian.service.d/edge.conf" = "[Service]\nEnvironment=MERIDIAN_NODE_EPHEMERAL=true\n"
    },
    !local.nameserver || !contains(keys(local.nodes), name) ? {} : {
      "/etc/systemd/resolved.conf.d/meridian.conf" = "[Resolve]\nDNSStubListener=no\n"
      # dns.server_domain is a variable, because older programs ignore an unknown variable but reject an unknown key.
      "/etc/systemd/system/meridian.service.d/dns.conf" = "[Service]\nEnvironment=MERIDIAN_DNS_SERVER_DOMAIN=${var.domain}\n"
    },
  ) }
  public_files = { for name, n in local.machines : name => merge(
    local.updated_files[name],
    { "${local.lib}/common" = local.shipped.common, "${local.lib}/install" = local.shipped.install },
    local.regions[n.region].cloud == "none" ? {} : {
      "${local.lib}/update"                         = local.shipped.update
      "${local.lib}/machine.sed"                    = contains(keys(local.nodes), name) ? join("", [for mark in ["IPV4", "IPV6", "DISK"] : "s|_[_]${mark}__|__${mark}__|g\n"]) : ""
      "/etc/systemd/system/meridian-update.service" = local.shipped["meridian-update.service"]
      "/etc/systemd/system/meridian-update.timer"   = local.shipped["meridian-update.timer"]
      "/etc/ssh/sshd_config.d/meridian.conf"        = "AuthorizedKeysFile .ssh/authorized_keys .ssh/authorized_keys2 /etc/ssh/meridian-%u\n"
    },
  ) }
  scripts = [for name in ["common", "install", "update"] : "${local.lib}/${name}"]
  secret_files = { for name, n in local.machines : name => { for s in local.secret_names[name] :
    "/etc/meridian/${s}" => s == "issuer.pem" ? local.issuer : local.shared_secrets[n.region][s]
  } }

  composes     = contains(keys(var.settings), "recording") && try(var.settings.recording.compose, "node") == "node"
  needs_ffmpeg = local.composes || var.encoders != null || contains(keys(var.settings), "ingress")

  user_data = { for name, n in local.machines : name => "#cloud-config\n${yamlencode({
    package_update = true
    packages       = concat(["ca-certificates", "curl"], local.needs_ffmpeg ? ["ffmpeg"] : [])
    write_files = [for path, text in merge(
      local.public_files[name],
      local.has_store[name] ? {} : local.secret_files[name],
      ) : merge(
      { path = path, permissions = startswith(path, "/etc/meridian/") ? "0600" : "0644", content = text },
      contains(local.scripts, path) ? { permissions = "0755", encoding = "gz+b64", content = base64gzip(text) } : {},
    )]
    runcmd = [["/usr/local/lib/meridian/install"]]
  })}" }
}
