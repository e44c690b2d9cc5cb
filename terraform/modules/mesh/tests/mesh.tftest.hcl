# Outputs of the module for valid input. There are no resources to apply.

variables {
  domain   = "mesh.example.org"
  binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
  api_keys = { app = "ssssssssssssssssssssssssssssssss" }
  issuer   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----\n"
  regions = [
    { name = "eu-west", cloud = "aws", location = "eu-west-1" },
    { name = "us-east", cloud = "gcp", location = "us-east4", nodes = 2 },
    { name = "ap-south", cloud = "hetzner", location = "sin" },
  ]
  # Claims: the node's region, one use, valid until 2100. Only nodes can check the signature.
  join_tokens = {
    us-east  = "mjt1.eyJpZCI6InQtdXMtZWFzdCIsInJlZ2lvbiI6InVzLWVhc3QiLCJ1c2VzIjoxLCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w"
    ap-south = "mjt1.eyJpZCI6InQtYXAtc291dGgiLCJyZWdpb24iOiJhcC1zb3V0aCIsInVzZXMiOjEsImV4cCI6NDEwMjQ0NDgwMCwiY2EiOiJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiIn0.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w"
  }
}

run "names_and_roles" {
  command = plan

  assert {
    condition     = keys(output.nodes) == ["ap-south-1", "eu-west-1", "us-east-1", "us-east-2"]
    error_message = "a node's name is its region and a number from 1"
  }
  assert {
    condition     = [for name, n in output.nodes : name if n.issuer] == ["eu-west-1", "us-east-1"]
    error_message = "the first nodes of the first two regions have the issuer"
  }
  assert {
    condition     = [for name, n in output.nodes : name if n.bootstrap] == ["eu-west-1"]
    error_message = "exactly one node starts the mesh"
  }
  assert {
    condition     = output.nodes["us-east-2"].url == "wss://us-east-2.mesh.example.org" && output.nodes["us-east-2"].ready_url == "https://us-east-2.mesh.example.org/readyz"
    error_message = "URLs: ${jsonencode(output.nodes["us-east-2"])}"
  }
  assert {
    condition     = output.voters == 3
    error_message = "three regions have three voters"
  }
}

run "configuration" {
  command = plan

  assert {
    condition = yamldecode(output.files["us-east-2"]["/etc/meridian/meridian.yaml"]) == {
      node      = { id = "us-east-2", region = "us-east", drain_deadline = "60s" }
      data_dir  = "/var/lib/meridian"
      keys_file = "/etc/meridian/keys.yaml"
      mesh = {
        listen          = "0.0.0.0:7946"
        advertise       = "__IPV4__:7946"
        seeds           = ["ap-south-1.mesh.example.org:7946", "eu-west-1.mesh.example.org:7946", "us-east-1.mesh.example.org:7946"]
        join_token_file = "/etc/meridian/join-token"
      }
      http = {
        listen = "[::]:443"
        url    = "wss://us-east-2.mesh.example.org"
        tls    = { mode = "acme", acme = { domains = ["us-east-2.mesh.example.org"], challenge = "tls-alpn-01" } }
      }
      media = { udp_port = 7882, tcp_port = 7881, addresses = ["__IPV4__", "__IPV6__"] }
      log   = { format = "json" }
    }
    error_message = "configuration of a node that joins by token"
  }
  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).mesh.bootstrap && yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).mesh.issuer == "/etc/meridian/issuer.pem"
    error_message = "the first node starts the mesh with the issuer"
  }
  assert {
    condition     = output.files["eu-west-1"]["/etc/meridian/issuer.pem"] == var.issuer && !contains(keys(output.files["us-east-2"]), "/etc/meridian/issuer.pem")
    error_message = "only nodes with the issuer get its file"
  }
  assert {
    condition     = yamldecode(output.files["ap-south-1"]["/etc/meridian/meridian.yaml"]).node.drain_deadline == "25s"
    error_message = "Hetzner's provider deletes a server 31 s after it has asked it to stop"
  }
  assert {
    condition     = output.files["us-east-2"]["/etc/systemd/system/meridian.service"] == replace(file("../../../deploy/systemd/meridian.service"), "/(?m)^#.*\\n/", "")
    error_message = "the unit is the one of deploy/systemd"
  }
}

run "secrets_stay_out_of_user_data_where_there_is_a_store" {
  command = plan

  assert {
    condition     = alltrue([for name in ["eu-west-1", "us-east-1", "us-east-2"] : !strcontains(output.user_data[name], var.api_keys.app) && !strcontains(output.user_data[name], "PRIVATE KEY")])
    error_message = "aws and gcp read secrets from their stores"
  }
  assert {
    condition     = contains([for f in yamldecode(output.user_data["ap-south-1"]).write_files : f.content if f.path == "/etc/meridian/join-token"], "${var.join_tokens.ap-south}\n")
    error_message = "hetzner has no store: secrets come with the user data"
  }
  assert {
    condition     = keys(output.secrets) == ["eu-west", "us-east"] && yamldecode(base64decode(output.secrets["us-east"]["keys.yaml"].value)).app == var.api_keys.app
    error_message = "the store gets the API keys"
  }
  assert {
    condition     = output.secrets["eu-west"]["issuer.pem"].id == "/meridian-issuer/eu-west/issuer.pem" && output.secrets["us-east"]["issuer.pem"].id == "meridian-issuer-us-east-issuer-pem"
    error_message = "the issuer has another prefix in the store, so that other nodes cannot read it"
  }
  assert {
    condition     = strcontains(output.user_data["us-east-2"], "join-token=meridian-us-east-join-token keys.yaml=meridian-us-east-keys-yaml'")
    error_message = "the machine reads the names in the store"
  }
  assert {
    condition     = alltrue([for name, text in output.user_data : length(text) < 16384])
    error_message = "AWS accepts at most 16 kB of user data"
  }
}

run "name_reserved_by_aws" {
  command = plan
  variables {
    name = "aws-calls"
  }

  assert {
    condition     = output.secrets["eu-west"]["keys.yaml"].id == "/mesh-aws-calls/eu-west/keys.yaml" && strcontains(output.user_data["eu-west-1"], "keys.yaml=/mesh-aws-calls/eu-west/keys.yaml")
    error_message = "parameters must not begin with aws or ssm: ${nonsensitive(output.secrets["eu-west"]["keys.yaml"].id)}"
  }
}

run "known_addresses" {
  command = plan
  variables {
    regions     = [{ name = "eu-west", nodes = 2 }]
    addresses   = { eu-west-1 = { ipv4 = "10.0.0.1" }, eu-west-2 = { ipv4 = "10.0.0.2", ipv6 = "2001:db8::2" } }
    join_tokens = {}
    joined      = ["eu-west"]
    ports       = { https = 8080, mesh = 9000 }
    tls         = { mode = "plain" }
  }

  assert {
    condition = yamldecode(output.files["eu-west-2"]["/etc/meridian/meridian.yaml"]).mesh == {
      listen = "0.0.0.0:9000", advertise = "10.0.0.2:9000", seeds = ["10.0.0.1:9000"]
    }
    error_message = "known addresses are used, and nodes that have joined need no token"
  }
  assert {
    condition     = yamldecode(output.files["eu-west-2"]["/etc/meridian/meridian.yaml"]).media.addresses == ["10.0.0.2", "2001:db8::2"]
    error_message = "media uses IPv4 and IPv6"
  }
  assert {
    condition     = output.nodes["eu-west-1"].url == "ws://eu-west-1.mesh.example.org:8080"
    error_message = "the URL contains an unusual port"
  }
  assert {
    condition     = [for r in output.dns_records : "${r.name} ${r.type} ${join(" ", r.values)}"] == ["eu-west-1.mesh.example.org A 10.0.0.1", "eu-west-2.mesh.example.org A 10.0.0.2", "eu-west-2.mesh.example.org AAAA 2001:db8::2"]
    error_message = "records: ${jsonencode(output.dns_records)}"
  }
}

run "edges_and_own_dns" {
  command = plan
  variables {
    entry = { name = "call.example.org" }
    regions = [
      { name = "eu-west", cloud = "aws", location = "eu-west-1", edges = { max = 3 } },
      { name = "us-east", cloud = "gcp", location = "us-east4" },
    ]
    join_tokens = { eu-west = "mjt1.eyJpZCI6InQtZXUtd2VzdCIsInJlZ2lvbiI6ImV1LXdlc3QiLCJ1c2VzIjozLCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w" }
  }

  assert {
    condition     = strcontains(output.user_data["eu-west-edges"], "EDGE='aws'") && strcontains(output.user_data["eu-west-edges"], "wss://__NODE__.call.example.org")
    error_message = "an edge learns its name at its start, and the name is in the mesh's own zone"
  }
  assert {
    condition     = strcontains(output.user_data["eu-west-edges"], "MERIDIAN_NODE_EPHEMERAL=true") && !strcontains(output.user_data["eu-west-1"], "EPHEMERAL")
    error_message = "only edges are ephemeral"
  }
  assert {
    condition     = join(" ", output.nameservers) == "eu-west-1.mesh.example.org us-east-1.mesh.example.org"
    error_message = "the entry is delegated to nodes of different regions"
  }
  assert {
    condition     = strcontains(output.files["us-east-1"]["/etc/systemd/system/meridian.service.d/dns.conf"], "MERIDIAN_DNS_SERVER_DOMAIN=mesh.example.org\n")
    error_message = "nodes return the same name servers as the parent zone"
  }
  assert {
    condition     = strcontains(output.user_data["us-east-1"], "\"listen\": \"[::]:53\"") || strcontains(output.user_data["us-east-1"], "listen: \"[::]:53\"")
    error_message = "nodes answer for the entry"
  }
  assert {
    condition     = !strcontains(output.user_data["eu-west-edges"], "[::]:53") && strcontains(output.user_data["eu-west-edges"], "zone: \"call.example.org\"")
    error_message = "edges have no records in the parent zone, and are not name servers"
  }
  assert {
    condition     = toset([for f in output.firewall : f.port if f.protocol == "udp"]) == toset([7946, 7882, 53])
    error_message = "UDP ports: ${jsonencode(output.firewall)}"
  }
}

run "the_clouds_dns_is_the_shared_url" {
  command = plan
  variables {
    entry = { name = "call.example.org", by = "cloud" }
  }

  assert {
    condition     = strcontains(output.user_data["eu-west-1"], "shared_url: \"wss://call.example.org\"")
    error_message = "the URLs that nodes hand out begin with the entry"
  }
}

run "dns_01_proves_names_of_the_meshs_own_zone" {
  command = plan
  variables {
    entry = { name = "call.example.org" }
    tls   = { challenge = "dns-01" }
  }

  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).http.tls.acme.domains == ["eu-west-1.call.example.org", "call.example.org"]
    error_message = "names in the certificates"
  }
  assert {
    condition     = output.nodes["eu-west-1"].url == "wss://eu-west-1.call.example.org" && output.nodes["eu-west-1"].hostname == "eu-west-1.mesh.example.org"
    error_message = "clients use these names, and nodes use the others among themselves"
  }
}

run "firewall" {
  command = plan
  variables {
    operators = ["203.0.113.0/24"]
    tls       = { challenge = "http-01" }
  }

  assert {
    condition     = [for f in output.firewall : "${f.protocol}/${f.port}"] == ["udp/7946", "udp/7882", "tcp/7881", "tcp/443", "tcp/80", "tcp/22"]
    error_message = "rules: ${jsonencode(output.firewall)}"
  }
  assert {
    condition     = one([for f in output.firewall : f.from if f.name == "ssh"]) == tolist(["203.0.113.0/24"])
    error_message = "only operators may use SSH"
  }
}

run "settings_override" {
  command = plan
  variables {
    settings = { rooms = { max_participants = 50 }, log = { format = "text" }, mesh = { direct = false } }
  }

  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).rooms.max_participants == 50 && yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).log.format == "text"
    error_message = "settings override the module's values"
  }
  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).mesh.listen == "0.0.0.0:7946"
    error_message = "a section in settings keeps its other keys"
  }
  assert {
    condition     = !contains(yamldecode(output.user_data["eu-west-1"]).packages, "ffmpeg")
    error_message = "a node that does not record has no ffmpeg"
  }
}

run "calls_recordings_and_webhooks" {
  command = plan
  variables {
    settings = {
      calls     = { database_node = "eu-west-1" }
      recording = { storage = { s3 = { bucket = "calls", instance_role = true } } }
      webhooks  = [{ url = "https://app.example.org/events" }]
    }
  }

  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).recording.storage.s3.bucket == "calls" && yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).webhooks[0].url == "https://app.example.org/events"
    error_message = "nested sections and the list of webhooks are written as they are"
  }
  assert {
    condition     = contains(yamldecode(output.user_data["eu-west-1"]).packages, "ffmpeg")
    error_message = "a node that composes has ffmpeg"
  }
}

run "capacity_of_a_region" {
  command = plan
  variables {
    regions = [
      { name = "eu-west", cloud = "aws", location = "eu-west-1", capacity = 650 },
      { name = "us-east", cloud = "gcp", location = "us-east4", nodes = 2 },
      { name = "ap-south", cloud = "hetzner", location = "sin" },
    ]
  }

  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).limits.participants == 650 && !can(yamldecode(output.files["us-east-1"]["/etc/meridian/meridian.yaml"]).limits)
    error_message = "only the nodes of a region with a capacity have a limit"
  }
}
