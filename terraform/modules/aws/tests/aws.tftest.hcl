# Resources of a region with two nodes and a group of edges, with a mocked provider.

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
    regions  = [{ name = "eu-west", cloud = "aws", location = "eu-west-1", nodes = 2, edges = { min = 1, max = 4 } }]
    # Claims: region eu-west, five uses, valid until 2100.
    join_tokens = { eu-west = "mjt1.eyJpZCI6InQtZXUtd2VzdCIsInJlZ2lvbiI6ImV1LXdlc3QiLCJ1c2VzIjo1LCJleHAiOjQxMDI0NDQ4MDAsImNhIjoiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYiJ9.-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7__v_-__7_w" }
  }
}

run "region" {
  variables {
    mesh   = run.mesh
    region = "eu-west"
  }

  assert {
    condition     = [for name, i in aws_instance.node : i.availability_zone != null ? name : ""] == ["eu-west-1", "eu-west-2"]
    error_message = "there is an instance for each node"
  }
  assert {
    condition     = toset(keys(aws_subnet.zone)) == toset(["eu-west-1a", "eu-west-1c"]) && aws_ebs_volume.node["eu-west-2"].availability_zone == "eu-west-1c"
    error_message = "nodes use all zones that have their instance type, and each disk is in the zone of its node"
  }
  assert {
    condition     = !can(regex("__[A-Z0-9]+__", aws_instance.node["eu-west-1"].user_data))
    error_message = "all placeholders are replaced"
  }
  assert {
    condition     = strcontains(aws_instance.node["eu-west-1"].user_data, "DISK='/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol0123456789abcdef0'") && strcontains(aws_instance.node["eu-west-1"].user_data, "advertise: \"203.0.113.10:7946\"")
    error_message = "the node has its address and disk"
  }
  assert {
    condition     = !strcontains(aws_instance.node["eu-west-1"].user_data, "PRIVATE KEY")
    error_message = "secrets are in the parameter store, not in user data"
  }
  assert {
    condition     = toset([for p in aws_ssm_parameter.secret : p.name]) == toset(["/meridian/eu-west/keys.yaml", "/meridian/eu-west/join-token", "/meridian-issuer/eu-west/issuer.pem", "/meridian/eu-west/manifest-eu-west-1", "/meridian/eu-west/manifest-eu-west-2", "/meridian/eu-west/manifest-eu-west-edges"])
    error_message = "parameters"
  }
  assert {
    condition     = toset([for r in aws_vpc_security_group_ingress_rule.node : "${r.ip_protocol}/${r.from_port}"]) == toset(["udp/7946", "udp/7882", "tcp/7881", "tcp/443", "udp/53", "tcp/53"])
    error_message = "open ports"
  }
  assert {
    condition     = length(aws_vpc_security_group_ingress_rule.node) == 12
    error_message = "each rule exists for IPv4 and IPv6"
  }
  assert {
    condition     = aws_autoscaling_group.edge["edges"].max_size == 4 && strcontains(base64decode(aws_launch_template.edge["edges"].user_data), "EDGE='aws'")
    error_message = "edges scale with the load"
  }
  assert {
    condition     = output.addresses["eu-west-1"] == { ipv4 = "203.0.113.10", ipv6 = "2001:db8:1200::10" }
    error_message = "addresses are available to the DNS modules"
  }
}

# AWS offers the type in one more zone, and no longer in another: a node stays in the zone of its disk. A changed size applies to new machines only.
run "zones_and_machines_unchanged" {
  command = plan
  variables {
    mesh   = run.mesh
    region = "eu-west"
    size   = "c7i.xlarge"
  }
  override_data {
    target = data.aws_ec2_instance_type_offerings.this
    values = { locations = ["eu-west-1a", "eu-west-1b"] }
  }

  assert {
    condition     = toset(keys(aws_subnet.zone)) == toset(["eu-west-1a", "eu-west-1c"])
    error_message = "zones: ${jsonencode(keys(aws_subnet.zone))}"
  }
  assert {
    condition     = aws_instance.node["eu-west-1"].instance_type == "c7i.large" && aws_launch_template.edge["edges"].instance_type == "c7i.xlarge"
    error_message = "a plan must not stop running machines"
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

# OpenTofu forgets run.mesh once another run has used its module.
run "a_mesh_with_long_names" {
  module {
    source = "../mesh"
  }
  variables {
    rollout_minutes = 0 # no machine runs

    name     = "sg-calls-of-everyone"
    domain   = "mesh.example.org"
    entry    = { name = "call.example.org" }
    binary   = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
    api_keys = { app = "ssssssssssssssssssssssssssssssss" }
    regions  = [{ name = "north-america-northeast-montreal", cloud = "aws", location = "ca-central-1", nodes = 10, edges = { max = 4 } }]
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
    condition     = length(aws_instance.node) == 10
    error_message = "all resources are created"
  }
  assert {
    condition     = alltrue([for i in aws_instance.node : length(base64encode(i.user_data)) <= 16384 / 3 * 4])
    error_message = "user data has at most 16 kB"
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
    regions  = [{ name = "eu-west", cloud = "aws", location = "eu-west-1" }]
    joined   = ["eu-west"]
    encoders = { from = ["198.51.100.0/24"] }

    secret_settings = { "projects.seal_key" = "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk" }
  }
}

run "encoders" {
  command = plan
  variables {
    mesh   = run.a_mesh_with_encoders
    region = "eu-west"
  }

  assert {
    condition = toset([for r in aws_vpc_security_group_ingress_rule.node : "${r.ip_protocol}/${r.from_port} ${coalesce(r.cidr_ipv4, r.cidr_ipv6)}" if startswith(r.description, "encoders")]) == toset([
      "tcp/1935 198.51.100.0/24", "tcp/1936 198.51.100.0/24", "udp/9000 198.51.100.0/24",
    ])
    error_message = "only the encoders' networks reach their ports"
  }
}
