# Resources of a region with two nodes and a group of edges, with a mocked provider.

mock_provider "google" {
  mock_data "google_compute_zones" {
    defaults = { names = ["us-east4-c", "us-east4-a", "us-east4-b"] }
  }
  mock_data "google_compute_machine_types" {
    defaults = { machine_types = [{
      name                     = "n4-standard-4", guest_cpus = 4, memory_mb = 16384, is_shared_cpus = false, description = "", self_link = ""
      maximum_persistent_disks = 128, maximum_persistent_disks_size_gb = 263168, accelerators = [], deprecated = []
    }] }
  }
  mock_resource "google_compute_address" {
    defaults = { address = "203.0.113.20" }
  }
  mock_resource "google_service_account" {
    defaults = { email = "node@example.iam.gserviceaccount.com" }
  }
  mock_resource "google_compute_disk" {
    defaults = { id = "projects/p/zones/us-east4-a/disks/data" }
  }
}

run "mesh" {
  module {
    source = "../mesh"
  }
  variables {
    domain   = "mesh.example.org"
    entry    = { name = "call.example.org" }
    binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
    api_keys = { app = "ssssssssssssssssssssssssssssssss" }
    issuer   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----\n"
    regions  = [{ name = "us-east", cloud = "gcp", location = "us-east4", nodes = 2, edges = { min = 1, max = 4 } }]
    # Claims: the region, five uses, valid until 2100.
    join_tokens = { us-east = "mjt1.eyJpZCI6InQtdXMtZWFzdCIsInJlZ2lvbiI6InVzLWVhc3QiLCJ1c2VzIjo1LCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w" }
  }
}

run "region" {
  variables {
    mesh   = run.mesh
    region = "us-east"
  }
  override_data {
    target = data.google_compute_zones.this
    values = { names = ["us-east4-c", "us-east4-a"] }
  }

  assert {
    condition     = join(" ", [for i in google_compute_instance.node : "${i.name}@${i.zone}"]) == "meridian-us-east-1@us-east4-a meridian-us-east-2@us-east4-c"
    error_message = "there is an instance for each node, and they use all zones"
  }
  assert {
    condition = alltrue([for image in [google_compute_instance.node["us-east-1"].boot_disk[0].initialize_params[0].image, google_compute_instance_template.edge["edges"].disk[0].source_image] :
    strcontains(image, "/ubuntu-os-cloud/")])
    error_message = "Google's images of Debian have no cloud-init: nothing would be installed"
  }
  assert {
    condition     = !can(regex("__[A-Z0-9]+__", google_compute_instance.node["us-east-1"].metadata["user-data"]))
    error_message = "all placeholders are replaced"
  }
  assert {
    condition     = strcontains(google_compute_instance.node["us-east-1"].metadata["user-data"], "advertise: \"203.0.113.20:7946\"") && !strcontains(google_compute_instance.node["us-east-1"].metadata["user-data"], "PRIVATE KEY")
    error_message = "user data contains the address and no secrets"
  }
  assert {
    condition     = toset([for s in google_secret_manager_secret.secret : s.secret_id]) == toset(["meridian-us-east-keys-yaml", "meridian-us-east-join-token", "meridian-issuer-us-east-issuer-pem", "meridian-us-east-manifest-us-east-1", "meridian-us-east-manifest-us-east-2", "meridian-us-east-manifest-us-east-edges"])
    error_message = "secrets"
  }
  assert {
    condition     = toset(keys(google_secret_manager_secret_iam_member.reader)) == toset(["member keys.yaml", "member join-token", "issuer keys.yaml", "issuer join-token", "issuer issuer.pem", "member manifest-us-east-1", "member manifest-us-east-2", "member manifest-us-east-edges", "issuer manifest-us-east-1", "issuer manifest-us-east-2", "issuer manifest-us-east-edges"])
    error_message = "only issuers may read the issuer"
  }
  assert {
    condition     = toset([for f in google_compute_firewall.node : "${one(f.allow).protocol}/${one(one(f.allow).ports)}"]) == toset(["udp/7946", "udp/7882", "tcp/7881", "tcp/443", "udp/53", "tcp/53"]) && length(google_compute_firewall.node) == 12
    error_message = "open ports, for IPv4 and IPv6"
  }
  assert {
    condition     = one(google_compute_region_autoscaler.edge["edges"].autoscaling_policy).max_replicas == 4 && one(google_compute_health_check.edge["edges"].https_health_check).request_path == "/healthz"
    error_message = "edges scale with the load, and a draining one counts as alive"
  }
}

# Google opens one more zone: a node stays in the zone of its disk. A changed size applies to new machines only.
run "zones_and_machines_unchanged" {
  command = plan
  variables {
    mesh   = run.mesh
    region = "us-east"
    size   = "n4-standard-8"
  }

  assert {
    condition     = google_compute_disk.node["us-east-2"].zone == "us-east4-c"
    error_message = "the second node's zone: ${google_compute_disk.node["us-east-2"].zone}"
  }
  assert {
    condition     = google_compute_instance.node["us-east-1"].machine_type == "n4-standard-4" && google_compute_instance_template.edge["edges"].machine_type == "n4-standard-8"
    error_message = "a plan must not stop running machines"
  }
  assert {
    condition     = google_compute_region_instance_group_manager.edge["edges"].update_policy[0].type == "OPPORTUNISTIC" && google_compute_region_instance_group_manager.edge["edges"].update_policy[0].instance_redistribution_type == "NONE"
    error_message = "neither a plan nor unbalanced zones may stop edges with calls"
  }
}

run "an_image_without_cloud_init" {
  command = plan
  variables {
    mesh   = run.mesh
    region = "us-east"
    image  = "debian-cloud/debian-12"
  }
  expect_failures = [var.image]
}

run "region_of_another_cloud" {
  command = plan
  variables {
    mesh   = run.mesh
    region = "eu-west"
  }
  expect_failures = [var.region]
}

# OpenTofu forgets run.mesh once another run has used its module.
run "a_mesh_with_long_names" {
  module {
    source = "../mesh"
  }
  variables {
    rollout_minutes = 0 # no machine runs

    name     = "google-of-everybodys"
    domain   = "mesh.example.org"
    entry    = { name = "call.example.org" }
    binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
    api_keys = { app = "ssssssssssssssssssssssssssssssss" }
    regions  = [{ name = "north-america-northeast-montreal", cloud = "gcp", location = "northamerica-northeast1", nodes = 10, edges = { max = 4 } }]
    joined   = ["north-america-northeast-montreal"]
  }
}

# The provider validates some names. terraform/check/configs applies all limits to a plan with these names.
run "long_names" {
  variables {
    mesh   = run.a_mesh_with_long_names
    region = "north-america-northeast-montreal"
  }

  assert {
    condition     = length(google_compute_instance.node) == 10 && length(distinct([for f in google_compute_firewall.node : f.name])) == 12
    error_message = "all resources are created, with unique names"
  }
  assert {
    condition     = can(regex("^[a-z0-9][a-z0-9_-]{1,61}[a-z0-9]$", output.recordings_bucket)) && !can(regex("^goog|google|g00gle", output.recordings_bucket))
    error_message = "a bucket's name has 3 to 63 of a-z, 0-9, hyphens and underscores, and not Google's name"
  }
  assert {
    condition     = alltrue([for i in google_compute_instance.node : length(base64encode(i.metadata["user-data"])) <= 256 * 1024 / 3 * 4])
    error_message = "user data has at most 256 kB"
  }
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
    regions  = [{ name = "us-east", cloud = "gcp", location = "us-east4" }]
    joined   = ["us-east"]
    encoders = { from = ["198.51.100.0/24"] }

    secret_settings = { "projects.seal_key" = "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk" }
  }
}

run "encoders" {
  command = plan
  variables {
    mesh   = run.a_mesh_with_encoders
    region = "us-east"
  }

  assert {
    condition = toset([for f in google_compute_firewall.node : "${one(f.allow).protocol}/${one(one(f.allow).ports)} ${join(" ", f.source_ranges)}" if startswith(f.description, "encoders")]) == toset([
      "tcp/1935 198.51.100.0/24", "tcp/1936 198.51.100.0/24", "udp/9000 198.51.100.0/24",
    ])
    error_message = "only the encoders' networks reach their ports"
  }
}
