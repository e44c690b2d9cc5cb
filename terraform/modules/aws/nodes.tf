# With an image of its own, the account searches only itself, and the result is not used. A count cannot do that, because the image may be
# unknown until the apply.
data "aws_ami_ids" "debian" {
  region = local.location
  owners = [local.own_image ? "self" : local.debian]

  filter {
    name   = "name"
    values = ["debian-12-${local.region.arch}-*"]
  }
}

locals {
  debian    = "136693071363" # Debian's account
  own_image = var.image != null && var.image != ""

  image = local.own_image ? var.image : try(data.aws_ami_ids.debian.ids[0], null) # the newest is the first
  size  = coalesce(local.region.size, var.size, local.region.arch == "arm64" ? "c7g.large" : "c7i.large")
  zone  = { for name, n in local.region.nodes : name => element(local.zones, n.index) }
}

# A node's address, interface and disk outlive its machine. They exist before it starts, so it has its address from the beginning.
resource "aws_network_interface" "node" {
  for_each = local.region.nodes

  region             = local.location
  subnet_id          = aws_subnet.zone[local.zone[each.key]].id
  security_groups    = [aws_security_group.node.id]
  ipv6_address_count = 1
  tags               = merge(local.tags, { Name = each.key })
}

resource "aws_eip" "node" {
  for_each = local.region.nodes

  region            = local.location
  domain            = "vpc"
  network_interface = aws_network_interface.node[each.key].id
  tags              = merge(local.tags, { Name = each.key })
  depends_on        = [aws_internet_gateway.this]
}

resource "aws_ebs_volume" "node" {
  for_each = local.region.nodes

  region            = local.location
  availability_zone = local.zone[each.key]
  size              = local.region.disk_gb
  type              = "gp3"
  encrypted         = true
  tags              = merge(local.tags, { Name = each.key })
}

resource "aws_instance" "node" {
  for_each = local.region.nodes

  region               = local.location
  ami                  = local.image
  instance_type        = local.size
  iam_instance_profile = aws_iam_instance_profile.node[each.value.issuer ? "issuer" : "member"].name
  user_data = replace(replace(replace(var.mesh.user_data[each.key],
    "__IPV4__", aws_eip.node[each.key].public_ip),
    "__IPV6__", one(aws_network_interface.node[each.key].ipv6_addresses)),
    "__DISK__", "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${replace(aws_ebs_volume.node[each.key].id, "-", "")}"
  )
  tags = merge(local.tags, { Name = each.key })

  primary_network_interface {
    network_interface_id = aws_network_interface.node[each.key].id
  }
  root_block_device {
    volume_type = "gp3"
    volume_size = 16
    encrypted   = true
  }
  metadata_options {
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  maintenance_options {
    auto_recovery = "default"
  }

  # The machine reads the secrets at its first start.
  depends_on = [aws_ssm_parameter.secret, aws_iam_role_policy.node, aws_route.ipv4, aws_route_table_association.zone]

  # A change of image, size or configuration would stop all nodes at once. The configuration is rolled out (rollout.tf); for the rest, replace them one by one: -replace='….aws_instance.node["eu-west-1"]'.
  lifecycle {
    ignore_changes = [ami, instance_type, user_data]
  }
}

resource "aws_volume_attachment" "node" {
  for_each = local.region.nodes

  region                         = local.location
  device_name                    = "/dev/sdf"
  volume_id                      = aws_ebs_volume.node[each.key].id
  instance_id                    = aws_instance.node[each.key].id
  stop_instance_before_detaching = true # the node drains, and closes the log of room owners
}
