# A new bucket is private and encrypted.
resource "aws_s3_bucket" "this" {
  count = local.has_bucket ? 1 : 0

  region        = var.bucket.location
  bucket_prefix = "${var.name}-"
  force_destroy = !var.bucket.protected
  tags          = { mesh = var.name }
}

resource "aws_s3_object" "release" {
  for_each = local.archives

  region = var.bucket.location
  bucket = aws_s3_bucket.this[0].bucket
  key    = "releases/${each.key}-${each.value.sha256}.tar.gz"
  source = each.value.file

  # Edges start with the former release until the rollout has succeeded.
  lifecycle {
    create_before_destroy = true
  }
}

locals {
  archive_urls = { for arch in keys(local.archives) : arch => "https://${aws_s3_bucket.this[0].bucket}.s3.${var.bucket.location}.amazonaws.com/${aws_s3_object.release[arch].key}" }
  s3           = { region = try(var.bucket.location, null), bucket = one(aws_s3_bucket.this[*].bucket), instance_role = "true" }
}

output "bucket" {
  description = "Name of the bucket, if there is one."
  value       = local.s3.bucket
}
