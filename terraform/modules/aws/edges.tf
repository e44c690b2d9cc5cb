# The number of edges follows the load. A removed edge is shut down, which drains it: its clients move to other nodes.
# An edge whose node does not answer turns itself off (mesh/files/update), and the group replaces it.

locals {
  edges = local.region.edges == null ? {} : { edges = local.region.edges }
}

resource "aws_launch_template" "edge" {
  for_each = local.edges

  region                 = local.location
  name_prefix            = "${local.prefix}-edge-"
  image_id               = local.image
  instance_type          = local.size
  user_data              = base64encode(var.mesh.user_data["${var.region}-edges"])
  update_default_version = true
  tags                   = local.tags

  iam_instance_profile {
    name = aws_iam_instance_profile.node["member"].name
  }
  network_interfaces {
    associate_public_ip_address = true
    ipv6_address_count          = 1
    security_groups             = [aws_security_group.node.id]
  }
  metadata_options {
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  block_device_mappings {
    device_name = values(aws_instance.node)[0].root_block_device[0].device_name # that of the image
    ebs {
      volume_type           = "gp3"
      volume_size           = 16
      encrypted             = true
      delete_on_termination = true
    }
  }
  monitoring {
    enabled = true # CPU metrics each minute, and not every five
  }

  # New edges get a release only once the nodes run it.
  depends_on = [terraform_data.rollout]
}

resource "aws_autoscaling_group" "edge" {
  for_each = local.edges

  region                    = local.location
  name_prefix               = "${local.prefix}-edge-"
  min_size                  = each.value.min
  max_size                  = each.value.max
  vpc_zone_identifier       = [for zone in local.zones : aws_subnet.zone[zone].id]
  default_cooldown          = 300
  termination_policies      = ["OldestLaunchTemplate", "NewestInstance"] # the newest instances have the fewest clients
  wait_for_capacity_timeout = "0"
  suspended_processes       = ["AZRebalance"] # it would terminate instances with calls to balance the zones

  launch_template {
    id      = aws_launch_template.edge[each.key].id
    version = aws_launch_template.edge[each.key].latest_version
  }
  dynamic "tag" {
    for_each = merge(local.tags, { Name = "${local.prefix}-edge" })
    content {
      key                 = tag.key
      value               = tag.value
      propagate_at_launch = true
    }
  }

  depends_on = [aws_ssm_parameter.secret, aws_iam_role_policy.node, aws_route.ipv4]
}

resource "aws_autoscaling_policy" "edge" {
  for_each = local.edges

  region                 = local.location
  name                   = "cpu"
  autoscaling_group_name = aws_autoscaling_group.edge[each.key].name
  policy_type            = "TargetTrackingScaling"

  target_tracking_configuration {
    target_value = each.value.target_cpu
    predefined_metric_specification {
      predefined_metric_type = "ASGAverageCPUUtilization"
    }
  }
}
