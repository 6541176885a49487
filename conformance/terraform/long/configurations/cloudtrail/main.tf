variable "revision" {
  type = number
}

locals {
  first = var.revision == 1
}

data "aws_caller_identity" "current" {}

# The provider has these account IDs built in.
data "aws_cloudtrail_service_account" "current" {}

resource "aws_kms_key" "logs" {
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect    = "Allow"
        Principal = { AWS = "arn:aws:iam::${data.aws_caller_identity.current.account_id}:root" }
        Action    = "kms:*"
        Resource  = "*"
      },
      {
        Effect    = "Allow"
        Principal = { Service = "cloudtrail.amazonaws.com" }
        Action    = "kms:GenerateDataKey*"
        Resource  = "*"
      },
    ]
  })
}

# The second revision adds every setting.
resource "aws_cloudtrail" "plain" {
  name                       = "plain"
  s3_bucket_name             = local.first ? "audit" : "audit-archive"
  s3_key_prefix              = local.first ? null : "trails/plain"
  enable_logging             = !local.first
  enable_log_file_validation = !local.first
  is_multi_region_trail      = !local.first
  kms_key_id                 = local.first ? null : aws_kms_key.logs.arn
  tags                       = local.first ? {} : { team = "audit" }
}

# The second revision removes every setting.
resource "aws_cloudtrail" "basic" {
  name                          = "basic"
  s3_bucket_name                = "audit"
  s3_key_prefix                 = local.first ? "basic" : null
  enable_logging                = local.first
  include_global_service_events = local.first
  kms_key_id                    = local.first ? aws_kms_key.logs.arn : null
  tags                          = local.first ? { team = "audit", stage = "test" } : { team = "shop" }

  dynamic "event_selector" {
    for_each = local.first ? [true] : []
    content {
      read_write_type                  = "WriteOnly"
      exclude_management_event_sources = ["kms.amazonaws.com"]
      data_resource {
        type   = "AWS::S3::Object"
        values = ["arn:aws:s3:::orders/", "arn:aws:s3:::invoices/2026/"]
      }
    }
  }
}

resource "aws_cloudtrail" "advanced" {
  region         = "eu-west-1"
  name           = "advanced"
  s3_bucket_name = "audit"

  advanced_event_selector {
    field_selector {
      field  = "eventCategory"
      equals = ["Management"]
    }
  }
  advanced_event_selector {
    name = "objects"
    field_selector {
      field  = "eventCategory"
      equals = ["Data"]
    }
    field_selector {
      field  = "resources.type"
      equals = ["AWS::S3::Object"]
    }
    field_selector {
      field           = "resources.ARN"
      starts_with     = ["arn:aws:s3:::orders/${var.revision}/"]
      not_starts_with = ["arn:aws:s3:::orders/${var.revision}/tmp/"]
    }
  }
}

output "imports" {
  value = {
    "aws_cloudtrail.advanced" = "${aws_cloudtrail.advanced.arn}@eu-west-1"
    "aws_cloudtrail.basic"    = aws_cloudtrail.basic.arn
    "aws_cloudtrail.plain"    = aws_cloudtrail.plain.arn
    "aws_kms_key.logs"        = aws_kms_key.logs.id
  }
}

output "unchangeable" {
  # The key belongs to the configuration kms.
  value = ["aws_kms_key"]
}
