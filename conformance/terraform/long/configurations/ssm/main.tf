variable "revision" {
  type = number
}

resource "aws_kms_key" "main" {}

resource "aws_ssm_parameter" "secure" {
  name   = "/terraform/db/password"
  type   = "SecureString"
  key_id = aws_kms_key.main.key_id
  tier   = ["Standard", "Advanced"][var.revision - 1]
  value  = "password ${var.revision}"
  tags   = { "revision-${var.revision}" = "yes" }
}

resource "aws_ssm_parameter" "retyped" {
  name            = "terraform-port"
  type            = ["String", "SecureString"][var.revision - 1]
  description     = ["Removed later", null][var.revision - 1]
  allowed_pattern = ["^\\d+$", null][var.revision - 1]
  value           = "5432"
}

# The provider sends a description only when it changes.
resource "aws_ssm_parameter" "list" {
  name           = "/terraform/zones"
  description    = "Zones"
  type           = "StringList"
  tier           = "Intelligent-Tiering"
  insecure_value = "a,${var.revision}"
}

data "aws_ssm_parameter" "first" {
  name = "${aws_ssm_parameter.secure.name}:1"

  lifecycle {
    postcondition {
      condition     = self.value == "password 1"
      error_message = "The first version has another value."
    }
  }
}

data "aws_ssm_parameters_by_path" "all" {
  path       = "/terraform"
  recursive  = true
  depends_on = [aws_ssm_parameter.secure, aws_ssm_parameter.list]

  lifecycle {
    postcondition {
      condition     = toset(self.values) == toset(["password ${var.revision}", "a,${var.revision}"])
      error_message = "The path has other values."
    }
  }
}

ephemeral "aws_ssm_parameter" "secure" {
  arn = aws_ssm_parameter.secure.arn
}

resource "aws_ssm_parameter" "write_only" {
  name             = "terraform-copy"
  type             = "SecureString"
  value_wo         = ephemeral.aws_ssm_parameter.secure.value
  value_wo_version = var.revision
}

output "imports" {
  value = {
    "aws_kms_key.main"          = aws_kms_key.main.id
    "aws_ssm_parameter.retyped" = aws_ssm_parameter.retyped.id
    "aws_ssm_parameter.secure"  = aws_ssm_parameter.secure.arn
  }
}

output "unchangeable" {
  value = ["aws_kms_key"]
}
