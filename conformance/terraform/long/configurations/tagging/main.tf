variable "revision" {
  type = number
}

locals {
  tags = { team = "team-${var.revision}" }
}

resource "aws_kms_key" "tagged" {
  tags = local.tags
}

resource "aws_secretsmanager_secret" "tagged" {
  name = "tagged"
  tags = local.tags
}

data "aws_resourcegroupstaggingapi_resources" "by_tag" {
  include_compliance_details = true
  depends_on                 = [aws_kms_key.tagged, aws_secretsmanager_secret.tagged]

  tag_filter {
    key    = "team"
    values = [local.tags.team]
  }

  lifecycle {
    postcondition {
      condition = (
        toset(self.resource_tag_mapping_list[*].resource_arn)
        == toset([aws_kms_key.tagged.arn, aws_secretsmanager_secret.tagged.arn])
      )
      error_message = "The tag selects other resources."
    }
  }
}

data "aws_resourcegroupstaggingapi_resources" "by_type" {
  resource_type_filters = ["kms:key"]
  depends_on            = [aws_kms_key.tagged, aws_secretsmanager_secret.tagged]

  lifecycle {
    postcondition {
      condition     = one(self.resource_tag_mapping_list).tags == tomap(local.tags)
      error_message = "The key has other tags."
    }
  }
}

output "imports" {
  value = {
    "aws_kms_key.tagged"               = aws_kms_key.tagged.id
    "aws_secretsmanager_secret.tagged" = aws_secretsmanager_secret.tagged.id
  }
}

output "import_differences" {
  value = { aws_secretsmanager_secret = ["recovery_window_in_days"] }
}
