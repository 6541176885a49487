variable "revision" {
  type = number
}

locals {
  first = var.revision == 1
  # The second revision changes one tag, removes two and adds one.
  tags = local.first ? { team = "shop", stage = "test", "cost center" = "a+b" } : { team = "sales", owner = "Zoë" }
}

data "aws_caller_identity" "current" {}

data "aws_canonical_user_id" "current" {}

resource "aws_kms_key" "objects" {
  deletion_window_in_days = 7
}

resource "aws_s3_bucket" "main" {
  bucket = "terraform-main"
  tags   = local.tags
}

resource "aws_s3_bucket" "elsewhere" {
  region = "eu-west-1"
  bucket = "terraform-elsewhere"
  tags   = local.first ? {} : local.tags
}

# With ABAC, only S3 Control can change the tags.
resource "aws_s3_bucket_abac" "main" {
  bucket = aws_s3_bucket.main.bucket
  abac_status {
    status = local.first ? "Enabled" : "Disabled"
  }
}

resource "aws_s3_bucket_public_access_block" "main" {
  bucket                  = aws_s3_bucket.main.bucket
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = !local.first
}

resource "aws_s3_bucket_ownership_controls" "main" {
  bucket = aws_s3_bucket.main.bucket
  rule {
    object_ownership = "BucketOwnerEnforced"
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  rule {
    bucket_key_enabled       = !local.first
    blocked_encryption_types = [local.first ? "NONE" : "SSE-C"]
    apply_server_side_encryption_by_default {
      sse_algorithm     = "aws:kms"
      kms_master_key_id = aws_kms_key.objects.arn
    }
  }
}

resource "aws_s3_bucket_versioning" "main" {
  bucket = aws_s3_bucket.main.bucket
  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_versioning" "elsewhere" {
  region = "eu-west-1"
  bucket = aws_s3_bucket.elsewhere.bucket
  versioning_configuration {
    status = local.first ? "Enabled" : "Suspended"
  }
}

resource "aws_s3_bucket_cors_configuration" "main" {
  bucket = aws_s3_bucket.main.bucket
  cors_rule {
    allowed_headers = ["*"]
    allowed_methods = local.first ? ["GET"] : ["GET", "PUT"]
    allowed_origins = ["https://shop.example"]
    expose_headers  = ["ETag"]
    max_age_seconds = 600
  }
  cors_rule {
    allowed_methods = ["HEAD"]
    allowed_origins = ["*"]
  }
}

resource "aws_s3_bucket_policy" "main" {
  bucket = aws_s3_bucket.main.bucket
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = "arn:aws:iam::${data.aws_caller_identity.current.account_id}:root" }
      Action    = local.first ? "s3:GetObject" : "s3:PutObject"
      Resource  = "arn:aws:s3:::terraform-main/*"
    }]
  })
}

resource "aws_s3_object" "text" {
  bucket        = aws_s3_bucket_versioning.main.bucket
  key           = "notes/a b.txt"
  content       = "revision ${var.revision}"
  content_type  = "text/plain"
  cache_control = "no-cache"
  metadata      = { author = "terraform" }
  tags          = local.tags

  depends_on = [aws_s3_bucket_server_side_encryption_configuration.main]
}

# The provider uploads more than 5 MiB in parts.
resource "aws_s3_object" "parts" {
  bucket                 = aws_s3_bucket_versioning.main.bucket
  key                    = "parts"
  content                = format("%6000000s", "end")
  server_side_encryption = "AES256"
  checksum_algorithm     = "SHA256"
}

# Its former name is deprecated.
resource "aws_s3_bucket_object" "main" {
  bucket       = aws_s3_bucket_versioning.main.bucket
  key          = "notes/deprecated.txt"
  content      = "deprecated"
  content_type = "text/plain"
  kms_key_id   = aws_kms_key.objects.arn
  tags         = local.tags
}

resource "aws_s3_object_copy" "main" {
  bucket             = aws_s3_bucket_versioning.main.bucket
  key                = "copy"
  source             = "${aws_s3_object.parts.bucket}/${aws_s3_object.parts.key}"
  metadata_directive = "REPLACE"
  metadata           = { revision = var.revision }
}

# This bucket is destroyed before the object that the second revision adds, so force_destroy must empty it.
resource "aws_s3_bucket" "forced" {
  bucket        = "terraform-forced"
  force_destroy = true
  versioning {
    enabled = true
  }

  depends_on = [aws_s3_object.left]
}

resource "aws_s3_object" "left" {
  count   = local.first ? 0 : 1
  bucket  = "terraform-forced"
  key     = "left"
  content = "left"
}

data "aws_s3_bucket" "elsewhere" {
  region = "eu-west-1"
  bucket = aws_s3_bucket.elsewhere.id

  lifecycle {
    postcondition {
      condition     = self.bucket_region == "eu-west-1"
      error_message = "The bucket is in another Region."
    }
  }
}

data "aws_s3_bucket_policy" "main" {
  bucket = aws_s3_bucket_policy.main.id
}

data "aws_s3_object" "text" {
  bucket     = aws_s3_object.text.bucket
  key        = aws_s3_object.text.key
  version_id = aws_s3_object.text.version_id

  lifecycle {
    postcondition {
      condition     = self.body == "revision ${var.revision}" && self.sse_kms_key_id == aws_kms_key.objects.arn
      error_message = "The object has other content or another key."
    }
  }
}

data "aws_s3_objects" "notes" {
  bucket = aws_s3_object.text.bucket
  prefix = "notes/"

  depends_on = [aws_s3_object.text, aws_s3_bucket_object.main]

  lifecycle {
    postcondition {
      condition     = self.keys == tolist(["notes/a b.txt", "notes/deprecated.txt"])
      error_message = "The listing has other keys."
    }
  }
}

data "aws_s3_bucket_object" "main" {
  bucket     = aws_s3_bucket_object.main.bucket
  key        = aws_s3_bucket_object.main.key
  version_id = aws_s3_bucket_object.main.version_id
}

data "aws_s3_bucket_objects" "main" {
  bucket    = aws_s3_bucket.main.id
  delimiter = "/"
}

output "imports" {
  value = {
    "aws_kms_key.objects"                                     = aws_kms_key.objects.id
    "aws_s3_bucket.main"                                      = aws_s3_bucket.main.id
    "aws_s3_bucket.elsewhere"                                 = "${aws_s3_bucket.elsewhere.id}@eu-west-1"
    "aws_s3_bucket_abac.main"                                 = aws_s3_bucket.main.id
    "aws_s3_bucket_cors_configuration.main"                   = aws_s3_bucket.main.id
    "aws_s3_bucket_object.main"                               = "terraform-main/${aws_s3_bucket_object.main.key}"
    "aws_s3_bucket_ownership_controls.main"                   = aws_s3_bucket.main.id
    "aws_s3_bucket_policy.main"                               = aws_s3_bucket.main.id
    "aws_s3_bucket_public_access_block.main"                  = aws_s3_bucket.main.id
    "aws_s3_bucket_server_side_encryption_configuration.main" = aws_s3_bucket.main.id
    "aws_s3_bucket_versioning.main"                           = aws_s3_bucket.main.id
    "aws_s3_object.text"                                      = "terraform-main/${aws_s3_object.text.key}"
  }
}

output "unchangeable" {
  # The key belongs to the configuration kms. BucketOwnerEnforced is the only supported ownership.
  value = ["aws_kms_key", "aws_s3_bucket_ownership_controls"]
}

output "not_importable" {
  value = ["aws_s3_object_copy"]
}

output "import_differences" {
  value = {
    aws_kms_key          = ["deletion_window_in_days"]
    aws_s3_bucket_object = ["acl", "content"]
    aws_s3_object        = ["content"]
  }
}
