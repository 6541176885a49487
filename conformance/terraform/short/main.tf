# The provider waits for up to a minute after it changes a key's policy, rotation or state, so this leaves them alone.

variable "revision" {
  type = number
}

data "aws_caller_identity" "current" {}

locals {
  root        = "arn:aws:iam::${data.aws_caller_identity.current.account_id}:root"
  description = "Revision ${var.revision}"
  tags        = { revision = var.revision }
}

resource "aws_kms_key" "main" {
  count = 2
}

resource "aws_kms_alias" "main" {
  name          = "alias/orders"
  target_key_id = aws_kms_key.main[var.revision - 1].id
}

resource "aws_secretsmanager_secret" "main" {
  name        = "orders"
  description = local.description
  kms_key_id  = aws_kms_key.main[0].arn
  tags        = local.tags
}

resource "aws_secretsmanager_secret_version" "main" {
  secret_id      = aws_secretsmanager_secret.main.id
  secret_string  = "correct horse"
  version_stages = ["AWSCURRENT", "revision-${var.revision}"]
}

resource "aws_ssm_parameter" "main" {
  name        = "/orders/password"
  description = local.description
  type        = "SecureString"
  key_id      = aws_kms_key.main[0].arn
  value       = "battery staple ${var.revision}"
  tags        = local.tags

  lifecycle {
    postcondition {
      condition     = self.key_id == aws_kms_key.main[0].arn
      error_message = "The value is under another key."
    }
  }
}

resource "aws_iam_role" "main" {
  name        = "orders"
  description = local.description
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = { AWS = local.root }, Action = "sts:AssumeRole" }]
  })
}

resource "aws_s3_bucket" "main" {
  bucket = "audit-trail"
  tags   = local.tags
}

resource "aws_cloudtrail" "main" {
  name           = "main"
  s3_bucket_name = aws_s3_bucket.main.id
  s3_key_prefix  = "revision-${var.revision}"
}

resource "aws_cloudwatch_metric_alarm" "main" {
  alarm_name          = "failed-orders"
  alarm_description   = local.description
  namespace           = "Shop"
  metric_name         = "FailedOrders"
  statistic           = "Sum"
  period              = 60
  evaluation_periods  = 1
  comparison_operator = "GreaterThanThreshold"
  threshold           = 0
}

resource "aws_acmpca_certificate_authority" "main" {
  type = "ROOT"
  tags = local.tags

  certificate_authority_configuration {
    key_algorithm     = "EC_prime256v1"
    signing_algorithm = "SHA256WITHECDSA"

    subject {
      common_name = "Shop Root"
    }
  }
}

data "aws_resourcegroupstaggingapi_resources" "main" {
  resource_type_filters = ["secretsmanager"]
  depends_on            = [aws_secretsmanager_secret.main]

  lifecycle {
    postcondition {
      condition     = one(self.resource_tag_mapping_list).tags["revision"] == tostring(var.revision)
      error_message = "The secret has other tags."
    }
  }
}

output "imports" {
  value = {
    "aws_acmpca_certificate_authority.main"  = aws_acmpca_certificate_authority.main.id
    "aws_cloudtrail.main"                    = aws_cloudtrail.main.arn
    "aws_cloudwatch_metric_alarm.main"       = aws_cloudwatch_metric_alarm.main.id
    "aws_iam_role.main"                      = aws_iam_role.main.id
    "aws_kms_alias.main"                     = aws_kms_alias.main.id
    "aws_kms_key.main[0]"                    = aws_kms_key.main[0].id
    "aws_kms_key.main[1]"                    = aws_kms_key.main[1].id
    "aws_s3_bucket.main"                     = aws_s3_bucket.main.id
    "aws_secretsmanager_secret.main"         = aws_secretsmanager_secret.main.id
    "aws_secretsmanager_secret_version.main" = aws_secretsmanager_secret_version.main.id
    "aws_ssm_parameter.main"                 = aws_ssm_parameter.main.id
  }
}

output "unchangeable" {
  value = ["aws_kms_key"]
}
