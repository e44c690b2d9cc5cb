mock_provider "aws" {
  mock_data "aws_regions" {
    defaults = { names = ["ap-south-1", "ca-central-1", "eu-west-1", "us-east-1"] }
  }
  mock_data "aws_ami_ids" {
    defaults = { ids = ["ami-0123456789abcdef0"] }
  }
  mock_data "aws_servicequotas_service_quota" {
    defaults = { value = 100 }
  }
  mock_data "aws_availability_zones" {
    defaults = { names = ["eu-west-1b", "eu-west-1a", "eu-west-1c"] }
  }
  mock_data "aws_ec2_instance_type_offerings" {
    defaults = { locations = ["eu-west-1c", "eu-west-1a"] }
  }
  mock_resource "aws_vpc" {
    defaults = { ipv6_cidr_block = "2001:db8:1200::/56" }
  }
  mock_resource "aws_launch_template" {
    defaults = { id = "lt-0123456789abcdef0" }
  }
  mock_resource "aws_eip" {
    defaults = { public_ip = "203.0.113.10" }
  }
  mock_resource "aws_network_interface" {
    defaults = { ipv6_addresses = ["2001:db8:1200::10"] }
  }
  mock_resource "aws_ebs_volume" {
    defaults = { id = "vol-0123456789abcdef0" }
  }
  mock_resource "aws_ssm_parameter" {
    defaults = { arn = "arn:aws:ssm:eu-west-1:123456789012:parameter/meridian" }
  }
}

mock_provider "google" {
  mock_data "google_compute_zones" {
    defaults = { names = ["asia-northeast1-c", "asia-northeast1-a", "asia-northeast1-b"] }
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
    defaults = { id = "projects/p/zones/asia-northeast1-a/disks/data" }
  }
}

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
  binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
  api_keys = { app = "ssssssssssssssssssssssssssssssss" }
  issuer   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----\n"
  zone     = "Z0123456789"
  project  = "example"
  # Claims: the node's region, nine uses, valid until 2100.
  join_tokens = {
    us-east      = "mjt1.eyJpZCI6InQtdXMtZWFzdCIsInJlZ2lvbiI6InVzLWVhc3QiLCJ1c2VzIjo5LCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w"
    ap-northeast = "mjt1.eyJpZCI6InQtYXAtbm9ydGhlYXN0IiwicmVnaW9uIjoiYXAtbm9ydGhlYXN0IiwidXNlcyI6OSwiZXhwIjo0MTAyNDQ0ODAwLCJjYSI6ImFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWIifQ.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w"
    eu-central   = "mjt1.eyJpZCI6InQtZXUtY2VudHJhbCIsInJlZ2lvbiI6ImV1LWNlbnRyYWwiLCJ1c2VzIjo5LCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w"
  }
}

run "one_mesh_over_three_clouds" {
  assert {
    condition     = join(" ", keys(output.nodes)) == "ap-northeast-1 ap-northeast-2 eu-central-1 us-east-1 us-east-2"
    error_message = "five nodes"
  }
  assert {
    condition     = module.dns.places == tomap({ us-east-1 = tolist(["us-east-1", "us-east-2"]), ap-northeast-1 = tolist(["ap-northeast-1", "ap-northeast-2"]), eu-central-1 = tolist(["eu-central-1"]) })
    error_message = "latency routing: ${jsonencode(module.dns.places)}"
  }
}
