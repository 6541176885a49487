variable "revision" {
  type = number
}

data "aws_caller_identity" "current" {}

locals {
  changed = var.revision == 2
  root    = "arn:aws:iam::${data.aws_caller_identity.current.account_id}:root"
  # The second revision changes one tag, removes one and adds one.
  tags     = { team = "team-${var.revision}", "only-${var.revision}" = "" }
  material = base64encode("0123456789abcdef0123456789abcdef")

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Sid = "Account", Effect = "Allow", Principal = { AWS = local.root }, Action = "kms:*", Resource = "*" },
      {
        Sid       = "Revision${var.revision}"
        Effect    = "Allow"
        Principal = { AWS = aws_iam_role.application.arn }
        Action    = ["kms:Encrypt", "kms:Decrypt"]
        Resource  = "*"
      },
    ]
  })
}

resource "aws_iam_role" "application" {
  name        = "application"
  description = "Revision ${var.revision}"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = { AWS = local.root }, Action = "sts:AssumeRole" }]
  })
}

# Keys

resource "aws_kms_key" "plain" {}

resource "aws_kms_key" "described" {
  description             = "Revision ${var.revision}"
  deletion_window_in_days = 7
  tags                    = local.tags
}

resource "aws_kms_key" "rotating" {
  enable_key_rotation     = true
  rotation_period_in_days = 90 * var.revision
}

resource "aws_kms_key" "no_longer_rotating" {
  enable_key_rotation = !local.changed
}

resource "aws_kms_key" "disabled" {
  is_enabled = !local.changed
}

resource "aws_kms_key" "with_policy" {
  policy = local.policy
}

resource "aws_kms_key" "by_spec" {
  for_each = {
    RSA_2048              = "ENCRYPT_DECRYPT"
    ECC_NIST_P256         = "SIGN_VERIFY"
    ECC_NIST_P384         = "KEY_AGREEMENT"
    ECC_NIST_EDWARDS25519 = "SIGN_VERIFY"
    ML_DSA_65             = "SIGN_VERIFY"
    HMAC_256              = "GENERATE_VERIFY_MAC"
  }
  customer_master_key_spec = each.key
  key_usage                = each.value
}

resource "aws_kms_key" "for_policy" {}

resource "aws_kms_key_policy" "main" {
  key_id = aws_kms_key.for_policy.id
  policy = local.policy
}

resource "aws_kms_external_key" "imported" {
  key_material_base64 = local.material
  enabled             = true
  # Key material may expire at most a year from now. A new date imports it again.
  valid_to = timeadd(terraform_data.today.output, "${240 * var.revision}h")
}

resource "terraform_data" "today" {
  input = plantimestamp()

  lifecycle {
    ignore_changes = [input]
  }
}

resource "aws_kms_external_key" "pending" {
  description = "Revision ${var.revision}"
  key_spec    = "HMAC_256"
  key_usage   = "GENERATE_VERIFY_MAC"
  tags        = local.tags
}

# Multi-Region keys

resource "aws_kms_key" "primary" {
  multi_region = true
}

resource "aws_kms_replica_key" "main" {
  region          = "eu-west-1"
  primary_key_arn = aws_kms_key.primary.arn
  description     = "Revision ${var.revision}"
  tags            = local.tags
}

resource "aws_kms_external_key" "primary" {
  key_material_base64 = local.material
  enabled             = true
  multi_region        = true
}

resource "aws_kms_replica_external_key" "main" {
  region              = "eu-west-1"
  primary_key_arn     = aws_kms_external_key.primary.arn
  key_material_base64 = local.material
  enabled             = true
  description         = "Revision ${var.revision}"
}

# Aliases, grants and key stores

resource "aws_kms_alias" "main" {
  name          = "alias/orders"
  target_key_id = local.changed ? aws_kms_key.primary.id : aws_kms_key.plain.id
}

resource "aws_kms_grant" "revoked" {
  name              = "revision-${var.revision}"
  key_id            = aws_kms_key.plain.id
  grantee_principal = aws_iam_role.application.arn
  operations        = ["Encrypt", "Decrypt"]

  constraints {
    encryption_context_subset = { purpose = "orders" }
  }
}

resource "aws_kms_grant" "retired" {
  key_id             = aws_kms_key.plain.arn
  grantee_principal  = aws_iam_role.application.arn
  retiring_principal = local.root
  operations         = ["GenerateDataKey"]
  retire_on_delete   = true

  constraints {
    encryption_context_equals = { purpose = "orders" }
  }
}

resource "aws_kms_custom_key_store" "external" {
  custom_key_store_name  = "revision-${var.revision}"
  custom_key_store_type  = "EXTERNAL_KEY_STORE"
  xks_proxy_connectivity = "PUBLIC_ENDPOINT"
  xks_proxy_uri_endpoint = "https://xks.example.com"
  xks_proxy_uri_path     = "/revision-${var.revision}/kms/xks/v1"

  xks_proxy_authentication_credential {
    access_key_id         = "ABCDEFGHIJKLMNOPQRST"
    raw_secret_access_key = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
  }
}

# Encryption

resource "aws_kms_ciphertext" "main" {
  key_id    = aws_kms_key.plain.id
  plaintext = "revision ${var.revision}"
  context   = { purpose = "orders" }
}

data "aws_kms_ciphertext" "main" {
  key_id    = aws_kms_key.plain.id
  plaintext = "from a data source"
}

data "aws_kms_secrets" "main" {
  secret {
    name    = "resource"
    payload = aws_kms_ciphertext.main.ciphertext_blob
    context = { purpose = "orders" }
  }

  secret {
    name    = "data"
    payload = data.aws_kms_ciphertext.main.ciphertext_blob
  }

  lifecycle {
    postcondition {
      condition     = self.plaintext == tomap({ resource = "revision ${var.revision}", data = "from a data source" })
      error_message = "The plaintexts differ."
    }
  }
}

ephemeral "aws_kms_secrets" "main" {
  secret {
    name    = "data"
    payload = data.aws_kms_ciphertext.main.ciphertext_blob
  }

  lifecycle {
    postcondition {
      condition     = self.plaintext["data"] == "from a data source"
      error_message = "The plaintext differs."
    }
  }
}

# Lookups

data "aws_kms_alias" "main" {
  name       = aws_kms_alias.main.name
  depends_on = [aws_kms_alias.main]

  lifecycle {
    postcondition {
      condition     = self.target_key_id == aws_kms_alias.main.target_key_id
      error_message = "The alias names another key."
    }
  }
}

data "aws_kms_alias" "aws_managed" {
  name = "alias/aws/secretsmanager"

  lifecycle {
    postcondition {
      condition     = self.target_key_id != ""
      error_message = "The alias has no key."
    }
  }
}

data "aws_kms_key" "replica" {
  region = "eu-west-1"
  key_id = aws_kms_replica_key.main.arn

  lifecycle {
    postcondition {
      condition     = self.multi_region_configuration[0].primary_key[0].arn == aws_kms_key.primary.arn
      error_message = "The replica names another primary key."
    }
  }
}

data "aws_kms_public_key" "main" {
  key_id = aws_kms_key.by_spec["ECC_NIST_P256"].id

  lifecycle {
    postcondition {
      condition     = self.signing_algorithms == tolist(["ECDSA_SHA_256"])
      error_message = "The key has other algorithms."
    }
  }
}

data "aws_kms_custom_key_store" "external" {
  custom_key_store_id = aws_kms_custom_key_store.external.id

  lifecycle {
    postcondition {
      condition     = self.connection_state == "DISCONNECTED"
      error_message = "A new key store is not connected."
    }
  }
}

output "imports" {
  value = merge(
    { for spec, key in aws_kms_key.by_spec : "aws_kms_key.by_spec[\"${spec}\"]" => key.id },
    {
      "aws_iam_role.application"          = aws_iam_role.application.id
      "aws_kms_alias.main"                = aws_kms_alias.main.id
      "aws_kms_custom_key_store.external" = aws_kms_custom_key_store.external.id
      "aws_kms_external_key.imported"     = aws_kms_external_key.imported.id
      "aws_kms_external_key.pending"      = aws_kms_external_key.pending.id
      "aws_kms_external_key.primary"      = aws_kms_external_key.primary.id
      "aws_kms_grant.retired"             = aws_kms_grant.retired.id
      "aws_kms_grant.revoked"             = aws_kms_grant.revoked.id
      "aws_kms_key.described"             = aws_kms_key.described.id
      "aws_kms_key.disabled"              = aws_kms_key.disabled.id
      "aws_kms_key.for_policy"            = aws_kms_key.for_policy.id
      "aws_kms_key.no_longer_rotating"    = aws_kms_key.no_longer_rotating.id
      "aws_kms_key.plain"                 = aws_kms_key.plain.id
      "aws_kms_key.primary"               = aws_kms_key.primary.id
      "aws_kms_key.rotating"              = aws_kms_key.rotating.id
      "aws_kms_key.with_policy"           = aws_kms_key.with_policy.id
      "aws_kms_key_policy.main"           = aws_kms_key_policy.main.id
      "aws_kms_replica_external_key.main" = "${aws_kms_replica_external_key.main.id}@eu-west-1"
      "aws_kms_replica_key.main"          = "${aws_kms_replica_key.main.id}@eu-west-1"
    },
  )
}

output "not_importable" {
  value = ["aws_kms_ciphertext"]
}

output "import_differences" {
  value = {
    "aws_kms_grant.retired"      = ["retire_on_delete"]
    "aws_kms_key.described"      = ["deletion_window_in_days"]
    aws_kms_custom_key_store     = ["xks_proxy_authentication_credential"]
    aws_kms_external_key         = ["deletion_window_in_days", "key_material_base64", "key_spec"]
    aws_kms_replica_external_key = ["deletion_window_in_days", "key_material_base64"]
    aws_kms_replica_key          = ["deletion_window_in_days"]
  }
}
