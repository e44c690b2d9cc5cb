# Secrets in the parameter store. Nodes may read those of their region, and only issuers the issuer.

locals {
  secret_files = nonsensitive({ for file, s in var.mesh.secrets[var.region] : file => { id = s.id, issuer = s.issuer } })
  published    = [aws_ssm_parameter.secret, aws_iam_role_policy.node] # for rollout.tf
  roles        = toset(concat(["member"], anytrue([for n in local.region.nodes : n.issuer]) ? ["issuer"] : []))
}

resource "aws_ssm_parameter" "secret" {
  for_each = local.secret_files

  region = local.location
  name   = each.value.id
  type   = "SecureString"
  tier   = "Intelligent-Tiering" # certificates may exceed 4 kB
  value  = var.mesh.secrets[var.region][each.key].value
  tags   = local.tags
}

resource "aws_iam_role" "node" {
  for_each = local.roles

  name = "${local.prefix}-${each.key}"
  tags = local.tags
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy" "node" {
  for_each = local.roles

  name = "mesh"
  role = aws_iam_role.node[each.key].id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = concat(
      [{
        Effect = "Allow"
        Action = ["ssm:GetParameter"]
        Resource = concat(
          [for file, s in local.secret_files : aws_ssm_parameter.secret[file].arn if(each.key == "issuer" || !s.issuer) && !startswith(file, "manifest-")],
          [replace(aws_ssm_parameter.secret["keys.yaml"].arn, "keys.yaml", "manifest-*")],
        )
      }],
      [for arn in concat(aws_s3_bucket.recordings[*].arn, var.buckets) : {
        Effect   = "Allow"
        Action   = ["s3:PutObject", "s3:GetObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListBucket", "s3:ListBucketMultipartUploads"]
        Resource = [arn, "${arn}/*"]
      }]
    )
  })
}

resource "aws_iam_instance_profile" "node" {
  for_each = local.roles

  name = "${local.prefix}-${each.key}"
  role = aws_iam_role.node[each.key].name
  tags = local.tags
}

resource "aws_s3_bucket" "recordings" {
  count = var.recordings ? 1 : 0

  region        = local.location
  bucket_prefix = "${substr(local.prefix, 0, 25)}-recordings-"
  tags          = local.tags
}

resource "aws_s3_bucket_public_access_block" "recordings" {
  count = var.recordings ? 1 : 0

  region                  = local.location
  bucket                  = aws_s3_bucket.recordings[0].id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}
