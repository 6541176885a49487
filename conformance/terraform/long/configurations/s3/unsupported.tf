locals {
  access_point = "arn:aws:s3:us-east-1:${local.account}:accesspoint/shop"
  account      = data.aws_caller_identity.current.account_id
  any_policy   = aws_s3_bucket_policy.main.policy
  outpost      = "arn:aws:s3-outposts:us-east-1:${local.account}:outpost/op-01ac5d28a6a232904/bucket/shop"
  role         = "arn:aws:iam::${local.account}:role/shop"
}

resource "aws_s3_bucket_accelerate_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  status = "Enabled"
}

# Fails with: The bucket does not allow ACLs
resource "aws_s3_bucket_acl" "main" {
  bucket = aws_s3_bucket.main.bucket
  acl    = "private"
}

resource "aws_s3_bucket_analytics_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  name   = "shop"
}

resource "aws_s3_bucket_intelligent_tiering_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  name   = "shop"
  tiering {
    access_tier = "ARCHIVE_ACCESS"
    days        = 90
  }
}

resource "aws_s3_bucket_inventory" "main" {
  bucket                   = aws_s3_bucket.main.bucket
  name                     = "shop"
  included_object_versions = "All"
  schedule {
    frequency = "Daily"
  }
  destination {
    bucket {
      bucket_arn = aws_s3_bucket.main.arn
      format     = "CSV"
    }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  rule {
    id     = "expire"
    status = "Enabled"
    filter {}
    expiration {
      days = 30
    }
  }
}

resource "aws_s3_bucket_logging" "main" {
  bucket        = aws_s3_bucket.main.bucket
  target_bucket = aws_s3_bucket.main.bucket
  target_prefix = "logs/"
}

resource "aws_s3_bucket_metadata_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  metadata_configuration {
    inventory_table_configuration {
      configuration_state = "DISABLED"
    }
    journal_table_configuration {
      record_expiration {
        expiration = "DISABLED"
      }
    }
  }
}

resource "aws_s3_bucket_metric" "main" {
  bucket = aws_s3_bucket.main.bucket
  name   = "shop"
}

resource "aws_s3_bucket_notification" "main" {
  bucket      = aws_s3_bucket.main.bucket
  eventbridge = true
}

resource "aws_s3_bucket_object_lock_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
}

# The provider replaces the message with "couldn't find resource", here and for replication.
# Fails with: Object Lock Configuration
data "aws_s3_bucket_object_lock_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
}

resource "aws_s3_bucket_replication_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  role   = local.role
  rule {
    status = "Enabled"
    destination {
      bucket = aws_s3_bucket.elsewhere.arn
    }
  }
}

# Fails with: Replication Configuration
data "aws_s3_bucket_replication_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
}

resource "aws_s3_bucket_request_payment_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  payer  = "Requester"
}

resource "aws_s3_bucket_website_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  index_document {
    suffix = "index.html"
  }
}

# Fails with: does not provide the service 's3express'
resource "aws_s3_directory_bucket" "main" {
  bucket = "shop--use1-az4--x-s3"
  location {
    name = "use1-az4"
  }
}

# Fails with: does not provide the service 's3express'
data "aws_s3_directory_buckets" "main" {}

resource "aws_s3_access_point" "main" {
  bucket = aws_s3_bucket.main.bucket
  name   = "shop"
}

data "aws_s3_access_point" "main" {
  name = "shop"
}

resource "aws_s3_account_public_access_block" "main" {
  block_public_policy = true
}

data "aws_s3_account_public_access_block" "main" {}

resource "aws_s3control_access_grant" "main" {
  access_grants_location_id = "default"
  permission                = "READ"
  grantee {
    grantee_type       = "IAM"
    grantee_identifier = local.role
  }
}

resource "aws_s3control_access_grants_instance" "main" {}

resource "aws_s3control_access_grants_instance_resource_policy" "main" {
  policy = local.any_policy
}

resource "aws_s3control_access_grants_location" "main" {
  iam_role_arn   = local.role
  location_scope = "s3://"
}

resource "aws_s3control_access_point_policy" "main" {
  access_point_arn = local.access_point
  policy           = local.any_policy
}

# Fails with: does not support the operation ListAccessPoints
data "aws_s3control_access_points" "main" {}

# Fails with: does not provide the service 's3-outposts'
resource "aws_s3control_bucket" "main" {
  bucket     = "shop"
  outpost_id = "op-01ac5d28a6a232904"
}

# Fails with: does not provide the service 's3-outposts'
resource "aws_s3control_bucket_lifecycle_configuration" "main" {
  bucket = local.outpost
  rule {
    id = "expire"
    expiration {
      days = 30
    }
  }
}

# Fails with: does not provide the service 's3-outposts'
resource "aws_s3control_bucket_policy" "main" {
  bucket = local.outpost
  policy = local.any_policy
}

# Fails with: does not provide the service 's3express'
resource "aws_s3control_directory_bucket_access_point_scope" "main" {
  account_id = local.account
  name       = "shop--use1-az4--xa-s3"
  scope {
    permissions = ["GetObject"]
  }
}

resource "aws_s3control_multi_region_access_point" "main" {
  details {
    name = "shop"
    region {
      bucket = aws_s3_bucket.main.bucket
    }
  }
}

data "aws_s3control_multi_region_access_point" "main" {
  name = "shop"
}

# Fails with: does not support the operation ListMultiRegionAccessPoints
data "aws_s3control_multi_region_access_points" "main" {}

resource "aws_s3control_multi_region_access_point_policy" "main" {
  details {
    name   = "shop"
    policy = local.any_policy
  }
}

resource "aws_s3control_object_lambda_access_point" "main" {
  name = "shop"
  configuration {
    supporting_access_point = local.access_point
    transformation_configuration {
      actions = ["GetObject"]
      content_transformation {
        aws_lambda {
          function_arn = "arn:aws:lambda:us-east-1:${local.account}:function:shop"
        }
      }
    }
  }
}

resource "aws_s3control_object_lambda_access_point_policy" "main" {
  name   = "shop"
  policy = local.any_policy
}

resource "aws_s3control_storage_lens_configuration" "main" {
  config_id = "shop"
  storage_lens_configuration {
    enabled = true
    account_level {
      bucket_level {}
    }
  }
}
