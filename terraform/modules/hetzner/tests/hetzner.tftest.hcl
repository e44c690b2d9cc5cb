# Resources of a region with two nodes, with a mocked provider.

mock_provider "hcloud" {
  mock_data "hcloud_locations" {
    defaults = { locations = [
      { name = "fsn1", id = 1, city = "", country = "", description = "", latitude = 0, longitude = 0, network_zone = "" },
      { name = "ash", id = 2, city = "", country = "", description = "", latitude = 0, longitude = 0, network_zone = "" },
    ] }
  }
  mock_resource "hcloud_primary_ip" {
    defaults = { id = "11", ip_address = "203.0.113.30", ip_network = "2001:db8:30::/64" }
  }
  mock_resource "hcloud_volume" {
    defaults = { id = "12", linux_device = "/dev/disk/by-id/scsi-0HC_Volume_12" }
  }
  mock_resource "hcloud_server" {
    defaults = { id = "13" }
  }
  mock_resource "hcloud_firewall" {
    defaults = { id = "14" }
  }
  mock_resource "hcloud_placement_group" {
    defaults = { id = "15" }
  }
}

run "mesh" {
  module {
    source = "../mesh"
  }
  variables {
    domain   = "mesh.example.org"
    binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
    api_keys = { app = "ssssssssssssssssssssssssssssssss" }
    issuer   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----\n"
    regions  = [{ name = "eu-central", cloud = "hetzner", location = "fsn1", nodes = 2 }]
    # Claims: the region, five uses, valid until 2100.
    join_tokens = { eu-central = "mjt1.eyJpZCI6InQtZXUtY2VudHJhbCIsInJlZ2lvbiI6ImV1LWNlbnRyYWwiLCJ1c2VzIjo1LCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w" }
  }
}

run "region" {
  variables {
    mesh   = run.mesh
    region = "eu-central"
  }

  assert {
    condition     = join(" ", [for s in hcloud_server.node : s.name]) == "meridian-eu-central-1 meridian-eu-central-2"
    error_message = "there is a server for each node"
  }
  assert {
    condition     = alltrue([for s in hcloud_server.node : s.shutdown_before_deletion])
    error_message = "a removed server drains first"
  }
  assert {
    condition     = !can(regex("__[A-Z0-9]+__", hcloud_server.node["eu-central-1"].user_data))
    error_message = "all placeholders are replaced"
  }
  assert {
    condition     = strcontains(hcloud_server.node["eu-central-1"].user_data, "2001:db8:30::1") && strcontains(hcloud_server.node["eu-central-1"].user_data, "DISK='/dev/disk/by-id/scsi-0HC_Volume_12'")
    error_message = "the node has its address and disk"
  }
  assert {
    condition     = strcontains(hcloud_server.node["eu-central-1"].user_data, "PRIVATE KEY") && !strcontains(hcloud_server.node["eu-central-2"].user_data, "PRIVATE KEY")
    error_message = "without a store for secrets, each server gets its own in the user data"
  }
  assert {
    condition     = length(hcloud_firewall.node.rule) == 5
    error_message = "rules: ${jsonencode(hcloud_firewall.node.rule)}"
  }
}

run "machines_unchanged" {
  command = plan
  variables {
    mesh   = run.mesh
    region = "eu-central"
    size   = "ccx23"
  }

  assert {
    condition     = hcloud_server.node["eu-central-1"].server_type == "ccx13"
    error_message = "a changed type must not make the provider power off all servers"
  }
}

run "region_of_another_cloud" {
  command = plan
  variables {
    mesh   = run.mesh
    region = "us-east"
  }
  expect_failures = [var.region]
}

run "a_mesh_in_frankfurt" {
  module {
    source = "../mesh"
  }
  variables {
    domain   = "mesh.example.org"
    binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
    api_keys = { app = "ssssssssssssssssssssssssssssssss" }
    regions  = [{ name = "eu-central", cloud = "hetzner", location = "fra1" }]
    joined   = ["eu-central"]
  }
}

run "location_that_hetzner_does_not_have" {
  command = plan
  variables {
    mesh   = run.a_mesh_in_frankfurt
    region = "eu-central"
  }
  expect_failures = [var.region]
}

run "a_mesh_with_encoders" {
  module {
    source = "../mesh"
  }
  variables {
    rollout_minutes = 0 # no machine runs

    domain   = "mesh.example.org"
    binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
    api_keys = { app = "ssssssssssssssssssssssssssssssss" }
    regions  = [{ name = "eu-central", cloud = "hetzner", location = "fsn1" }]
    joined   = ["eu-central"]
    encoders = { from = ["198.51.100.0/24"] }

    secret_settings = { "projects.seal_key" = "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk" }
  }
}

run "encoders" {
  command = plan
  variables {
    mesh   = run.a_mesh_with_encoders
    region = "eu-central"
  }

  assert {
    condition = toset([for r in hcloud_firewall.node.rule : "${r.protocol}/${r.port} ${join(" ", r.source_ips)}" if startswith(r.description, "encoders")]) == toset([
      "tcp/1935 198.51.100.0/24", "tcp/1936 198.51.100.0/24", "udp/9000 198.51.100.0/24",
    ])
    error_message = "only the encoders' networks reach their ports"
  }
}
