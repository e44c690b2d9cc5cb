# Listeners for encoders: configuration, firewall, ffmpeg and refusals.

variables {
  domain   = "mesh.example.org"
  entry    = { name = "call.example.org" }
  binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
  api_keys = { app = "ssssssssssssssssssssssssssssssss" }
  regions  = [{ name = "eu-west", cloud = "aws", location = "eu-west-1", edges = { max = 2 } }]
  joined   = ["eu-west"]

  secret_settings = { "projects.seal_key" = "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk" }
}

run "closed_by_default" {
  command = plan

  assert {
    condition     = !contains(keys(yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"])), "ingress")
    error_message = "a release without ingresses rejects that section"
  }
  assert {
    condition     = length(setintersection(output.firewall[*].name, ["rtmp", "rtmps", "srt"])) == 0
    error_message = "rules: ${jsonencode(output.firewall)}"
  }
}

run "usual_ports" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24", "2001:db8::/48", "203.0.113.0/24"] }
  }

  assert {
    condition = alltrue([for text in values(output.user_data) :
      yamldecode(one([for f in yamldecode(text).write_files : f.content if f.path == "/etc/meridian/meridian.yaml"])).ingress == {
        rtmp = "[::]:1935", rtmps = "[::]:1936", srt = "[::]:9000", host = "call.example.org"
      }
    ]) && length(output.user_data) == 2
    error_message = "nodes and edges listen, and encoders get the entry's name"
  }
  assert {
    condition     = [for f in output.firewall : "${f.protocol}/${f.port}" if join(" ", f.from) == "203.0.113.0/24 2001:db8::/48"] == ["tcp/1935", "tcp/1936", "udp/9000"]
    error_message = "rules: ${jsonencode(output.firewall)}"
  }
  assert {
    condition     = alltrue([for text in values(output.user_data) : contains(yamldecode(text).packages, "ffmpeg")])
    error_message = "a new machine installs ffmpeg"
  }
  assert {
    condition     = strcontains(output.files["eu-west-1"]["/usr/local/lib/meridian/install.conf"], "FFMPEG='true'")
    error_message = "a running machine installs ffmpeg with its next update"
  }
}

run "own_ports_and_host" {
  command = plan
  variables {
    encoders = { from = ["0.0.0.0/0"], rtmp = 0, rtmps = 4443, srt = 443, host = "live.example.org" }
  }

  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).ingress == { rtmps = "[::]:4443", srt = "[::]:443", host = "live.example.org" }
    error_message = "a closed port has no listener, and UDP may use a number that TCP has"
  }
  assert {
    condition     = [for f in output.firewall : "${f.name} ${f.port}" if startswith(f.why, "encoders")] == ["rtmps 4443", "srt 443"]
    error_message = "rules: ${jsonencode(output.firewall)}"
  }
}

run "without_a_certificate_or_an_entry" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"] }
    tls      = { mode = "plain" }
    entry    = null
    regions  = [{ name = "eu-west", cloud = "aws", location = "eu-west-1" }]
  }

  assert {
    condition     = yamldecode(output.files["eu-west-1"]["/etc/meridian/meridian.yaml"]).ingress == { rtmp = "[::]:1935", srt = "[::]:9000" }
    error_message = "RTMPS is off, and each node gives out its own name"
  }
}

run "only_urls_and_whip" {
  command = plan
  variables {
    settings = { ingress = {} }
  }

  assert {
    condition     = contains(yamldecode(output.user_data["eu-west-1"]).packages, "ffmpeg") && !contains(output.firewall[*].name, "rtmp")
    error_message = "the section installs ffmpeg, and opens no port"
  }
}

run "no_networks" {
  command = plan
  variables {
    encoders = { from = [] }
  }
  expect_failures = [var.encoders]
}

run "an_address_as_a_network" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.7"] }
  }
  expect_failures = [var.encoders]
}

run "a_network_with_host_bits" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.7/24"] }
  }
  expect_failures = [var.encoders]
}

run "no_such_port" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"], srt = 70000 }
  }
  expect_failures = [var.encoders]
}

run "a_url_as_the_host" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"], host = "rtmp://live.example.org" }
  }
  expect_failures = [var.encoders]
}

run "rtmps_without_a_certificate" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"], rtmps = 1936 }
    tls      = { mode = "plain" }
  }
  expect_failures = [var.encoders]
}

run "a_listener_in_settings_too" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"] }
    settings = { ingress = { rtmp = "0.0.0.0:2935" } }
  }
  expect_failures = [var.encoders]
}

run "the_port_of_clients" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"], rtmps = 443 }
  }
  expect_failures = [output.firewall]
}

run "one_port_twice" {
  command = plan
  variables {
    encoders = { from = ["203.0.113.0/24"], rtmp = 1936 }
  }
  expect_failures = [output.firewall]
}

run "no_seal_key" {
  command = plan
  variables {
    encoders        = { from = ["203.0.113.0/24"] }
    secret_settings = {}
  }
  expect_failures = [var.encoders]
}
