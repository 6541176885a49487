variable "revision" {
  type = number
}

data "aws_caller_identity" "current" {}

# STS has no resources. This role trusts the account that STS reports.
resource "aws_iam_role" "deploy" {
  name = "deploy"
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = ["sts:AssumeRole", "sts:SetSourceIdentity", "sts:TagSession"]
      Principal = { AWS = data.aws_caller_identity.current.account_id }
      Condition = { StringEquals = { "sts:ExternalId" = "revision-${var.revision}" } }
    }]
  })

  lifecycle {
    postcondition {
      condition     = split(":", self.arn)[4] == data.aws_caller_identity.current.account_id
      error_message = "STS and IAM report different accounts."
    }
  }
}

output "imports" {
  value = {
    "aws_iam_role.deploy" = aws_iam_role.deploy.name
  }
}
