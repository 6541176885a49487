variable "revision" {
  type = number
}

data "aws_caller_identity" "current" {}

locals {
  changed  = var.revision == 2
  function = "arn:aws:lambda:us-east-1:${data.aws_caller_identity.current.account_id}:function:rotate"

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = "Revision${var.revision}"
      Effect    = "Allow"
      Principal = { AWS = "arn:aws:iam::${data.aws_caller_identity.current.account_id}:root" }
      Action    = "secretsmanager:GetSecretValue"
      Resource  = "*"
    }]
  })
}

resource "aws_kms_key" "main" {
  count = 2
}

# Secrets

resource "aws_secretsmanager_secret" "main" {
  name        = "orders/database"
  description = "Revision ${var.revision}"
  kms_key_id  = aws_kms_key.main[var.revision - 1].arn
  policy      = local.policy
  tags        = { team = "team-${var.revision}", "only-${var.revision}" = "" }
}

resource "aws_secretsmanager_secret" "replicated" {
  name_prefix             = "replicated-"
  recovery_window_in_days = 0

  replica {
    region = "eu-west-1"
  }

  replica {
    region = local.changed ? "us-west-2" : "us-west-1"
  }
}

resource "aws_secretsmanager_secret" "plain" {
  for_each = toset(["binary", "immediately", "later", "policy", "tag", "write-only"])
  name     = each.key

  lifecycle {
    ignore_changes = [tags, tags_all]
  }
}

resource "aws_secretsmanager_secret_policy" "main" {
  secret_arn          = aws_secretsmanager_secret.plain["policy"].arn
  policy              = local.policy
  block_public_policy = true
}

resource "aws_secretsmanager_tag" "main" {
  secret_id = aws_secretsmanager_secret.plain["tag"].id
  key       = "revision"
  value     = var.revision
}

# Versions

resource "aws_secretsmanager_secret_version" "replaced" {
  secret_id     = aws_secretsmanager_secret.main.id
  secret_string = "revision ${var.revision}"
}

resource "aws_secretsmanager_secret_version" "replicated" {
  secret_id     = aws_secretsmanager_secret.replicated.id
  secret_string = "revision ${var.revision}"
}

resource "aws_secretsmanager_secret_version" "relabeled" {
  secret_id      = aws_secretsmanager_secret.plain["binary"].id
  secret_binary  = base64encode("binary")
  version_stages = ["AWSCURRENT", "revision-${var.revision}"]
}

ephemeral "aws_secretsmanager_random_password" "main" {
  password_length = 20
}

resource "aws_secretsmanager_secret_version" "write_only" {
  secret_id                = aws_secretsmanager_secret.plain["write-only"].id
  secret_string_wo         = ephemeral.aws_secretsmanager_random_password.main.random_password
  secret_string_wo_version = var.revision
}

# Rotation

resource "aws_secretsmanager_secret_version" "rotated" {
  for_each      = toset(["immediately", "later"])
  secret_id     = aws_secretsmanager_secret.plain[each.key].id
  secret_string = "before the first rotation"
}

resource "aws_secretsmanager_secret_rotation" "immediately" {
  secret_id           = aws_secretsmanager_secret_version.rotated["immediately"].secret_id
  rotation_lambda_arn = local.function

  rotation_rules {
    automatically_after_days = 30
  }
}

resource "aws_secretsmanager_secret_rotation" "later" {
  secret_id           = aws_secretsmanager_secret_version.rotated["later"].secret_id
  rotation_lambda_arn = local.function
  rotate_immediately  = false

  rotation_rules {
    schedule_expression = "rate(${10 * var.revision} days)"
    duration            = "3h"
  }
}

# Lookups

data "aws_secretsmanager_random_password" "main" {
  password_length     = 12
  exclude_lowercase   = true
  exclude_punctuation = true

  lifecycle {
    postcondition {
      condition     = can(regex("^[A-Z0-9]{12}$", self.random_password))
      error_message = "The password has other characters."
    }
  }
}

data "aws_secretsmanager_secret" "main" {
  arn = aws_secretsmanager_secret.main.arn

  lifecycle {
    postcondition {
      condition     = self.description == "Revision ${var.revision}" && length(self.tags) == 2
      error_message = "The description or the tags differ."
    }
  }
}

data "aws_secretsmanager_secret_rotation" "later" {
  secret_id = aws_secretsmanager_secret_rotation.later.secret_id

  lifecycle {
    postcondition {
      condition     = self.rotation_enabled && self.rotation_lambda_arn == local.function
      error_message = "The secret does not rotate."
    }
  }
}

data "aws_secretsmanager_secret_version" "replica" {
  region     = "eu-west-1"
  secret_id  = aws_secretsmanager_secret.replicated.name
  depends_on = [aws_secretsmanager_secret_version.replicated]

  lifecycle {
    postcondition {
      condition     = self.secret_string == "revision ${var.revision}"
      error_message = "The replica has another value."
    }
  }
}

data "aws_secretsmanager_secret_versions" "main" {
  secret_id          = aws_secretsmanager_secret_version.replaced.secret_id
  include_deprecated = true

  lifecycle {
    postcondition {
      condition     = length(self.versions) == var.revision
      error_message = "Each revision must add a version."
    }
  }
}

data "aws_secretsmanager_secrets" "orders" {
  depends_on = [aws_secretsmanager_secret.main]

  filter {
    name   = "name"
    values = ["orders/"]
  }

  lifecycle {
    postcondition {
      condition     = self.names == toset(["orders/database"])
      error_message = "The filter selects other secrets."
    }
  }
}

ephemeral "aws_secretsmanager_secret_version" "main" {
  secret_id  = aws_secretsmanager_secret.main.id
  version_id = aws_secretsmanager_secret_version.replaced.version_id

  lifecycle {
    postcondition {
      condition     = self.secret_string == "revision ${var.revision}"
      error_message = "The version has another value."
    }
  }
}

output "imports" {
  value = merge(
    { for name, secret in aws_secretsmanager_secret.plain : "aws_secretsmanager_secret.plain[\"${name}\"]" => secret.id },
    {
      "aws_kms_key.main[0]"                            = aws_kms_key.main[0].id
      "aws_kms_key.main[1]"                            = aws_kms_key.main[1].id
      "aws_secretsmanager_secret.main"                 = aws_secretsmanager_secret.main.id
      "aws_secretsmanager_secret.replicated"           = aws_secretsmanager_secret.replicated.id
      "aws_secretsmanager_secret_policy.main"          = aws_secretsmanager_secret_policy.main.id
      "aws_secretsmanager_secret_rotation.immediately" = aws_secretsmanager_secret_rotation.immediately.id
      "aws_secretsmanager_secret_rotation.later"       = aws_secretsmanager_secret_rotation.later.id
      "aws_secretsmanager_secret_version.relabeled"    = aws_secretsmanager_secret_version.relabeled.id
      "aws_secretsmanager_secret_version.replaced"     = aws_secretsmanager_secret_version.replaced.id
      "aws_secretsmanager_secret_version.replicated"   = aws_secretsmanager_secret_version.replicated.id
      "aws_secretsmanager_tag.main"                    = aws_secretsmanager_tag.main.id
    },
  )
}

output "unchangeable" {
  value = ["aws_kms_key"]
}

output "import_differences" {
  value = {
    aws_secretsmanager_secret          = ["recovery_window_in_days"]
    aws_secretsmanager_secret_policy   = ["block_public_policy"]
    aws_secretsmanager_secret_rotation = ["rotate_immediately"]
  }
}
