mock_provider "hcloud" {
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

variables {
  zone     = "example.org"
  binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
  regions  = [{ name = "eu-central", location = "fsn1", nodes = 2 }, { name = "us-east", location = "ash" }]
  database = { url = "postgres://db.example.org/meridian" }
  encoders = { from = ["198.51.100.0/24"], srt = 0 }
}

run "three_nodes" {
  assert {
    condition     = keys(output.addresses) == ["eu-central-1", "eu-central-2", "us-east-1"]
    error_message = "each node has a server"
  }
}

# In the run that creates them, OpenTofu does not know the values of inner modules.
run "secrets" {
  command = plan

  assert {
    condition     = alltrue([for text in ["mjt2.", "postgres://db.example.org/meridian"] : strcontains(nonsensitive(module.mesh.user_data["eu-central-2"]), text)])
    error_message = "without a store for secrets, the token and the database are in the user data"
  }
}

run "encoders" {
  command = plan

  assert {
    condition     = [for f in module.mesh.firewall : f.port if join(" ", f.from) == "198.51.100.0/24"] == [1935, 1936]
    error_message = "the module mesh gets the encoders, and has the defaults of their ports"
  }
}
