variable "revision" {
  type = number
}

locals {
  is_changed = var.revision == 2
  # The change removes one tag, modifies one and adds one.
  tags    = { revision = var.revision, "only-${var.revision}" = "" }
  status  = local.is_changed ? "Inactive" : "Active"
  policy  = data.aws_iam_policy_document.keys.json
  managed = [aws_iam_policy.keys.arn, "arn:aws:iam::aws:policy/ReadOnlyAccess"]
}

# The account

resource "aws_iam_account_alias" "main" {
  account_alias = "terraform-${var.revision}"
}

resource "aws_iam_account_password_policy" "main" {
  minimum_password_length   = 12 + var.revision
  password_reuse_prevention = var.revision
  require_numbers           = true
  require_symbols           = local.is_changed
}

resource "aws_iam_openid_connect_provider" "main" {
  url             = "https://login.example.com/realms/main"
  client_id_list  = ["sts.amazonaws.com", "app-${var.revision}"]
  thumbprint_list = [sha1("revision ${var.revision}")]
  tags            = local.tags
}

resource "aws_iam_virtual_mfa_device" "main" {
  virtual_mfa_device_name = "phone"
  path                    = "/people/"
  tags                    = local.tags
}

# Managed policies

data "aws_iam_policy_document" "keys" {
  statement {
    sid       = "UseKeys"
    actions   = local.is_changed ? ["kms:Decrypt", "kms:Encrypt"] : ["kms:Decrypt"]
    resources = ["*"]

    condition {
      test     = "Bool"
      variable = "aws:MultiFactorAuthPresent"
      values   = ["true"]
    }
  }
}

resource "aws_iam_policy" "keys" {
  name        = "keys"
  path        = "/team/"
  description = "Use keys with a second factor"
  policy      = local.policy
  tags        = local.tags
}

resource "aws_iam_policy" "shared" {
  name   = "shared"
  policy = local.policy
}

data "aws_iam_policy" "boundary" {
  name = "PowerUserAccess"
}

data "aws_iam_policy" "keys" {
  arn = aws_iam_policy.keys.arn
}

# Users

resource "aws_iam_user" "alice" {
  name                 = "alice"
  path                 = "/people/"
  permissions_boundary = local.is_changed ? null : data.aws_iam_policy.boundary.arn
  tags                 = local.tags
}

resource "aws_iam_user" "bob" {
  name = "bob"
}

resource "aws_iam_user" "renamed" {
  name          = "user-${var.revision}"
  path          = "/revision-${var.revision}/"
  force_destroy = true
}

resource "aws_iam_access_key" "alice" {
  user   = aws_iam_user.alice.name
  status = local.status
}

resource "aws_iam_user_login_profile" "alice" {
  user                    = aws_iam_user.alice.name
  password_length         = 20 + var.revision
  password_reset_required = true
  depends_on              = [aws_iam_account_password_policy.main]
}

resource "aws_iam_user_ssh_key" "alice" {
  username   = aws_iam_user.alice.name
  encoding   = "SSH"
  status     = local.status
  public_key = "ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAABAQDfoEl81dRi1chMfZIlbdUYlczFYe1R+FzmBK1r62fv+ZPTEFb9qQU5YKATE4IxcahlwLN53g3Z9VtfeOmvLyYWMch5FqRZu/4q9pyycTUYFwl7Eyg7QWca3zqmBhz5CFomTo4BIWoQGfViWQgerjLJ8P3ruaIIj6yfZOURAfNfmt+Ms+p5/jeICD5HBL3tshhQz2dcpDcgL7Giy4Mgc8fsYCGEXKVjqnSU5/1H4MhZ2iOA5DQDcIWPZv4o680U+TGn5+VfixwSEzCOcaZwqx5CPH8D2BUPGZ6q/mF64+lbZjh5yhwxpbPw3vDH5hUIs0wM7eANrYBf5ORwviKECtCX alice@example.com"
}

resource "aws_iam_signing_certificate" "alice" {
  user_name        = aws_iam_user.alice.name
  status           = local.status
  certificate_body = <<-PEM
    -----BEGIN CERTIFICATE-----
    MIIBDjCBtaADAgECAgEBMAoGCCqGSM49BAMCMBAxDjAMBgNVBAMMBWFsaWNlMCAX
    DTIwMDEwMTAwMDAwMFoYDzIxMjAwMTAxMDAwMDAwWjAQMQ4wDAYDVQQDDAVhbGlj
    ZTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABBm3CkWMMILdUGOIUAVji/sKx2bx
    lEZYH1EnOkLlZ4A1urgW/T8Jb631xHTm71jrPOPdKbL2QGCVqKa05EaYbMwwCgYI
    KoZIzj0EAwIDSAAwRQIhAOMsSwD0Cc94DUfYBezpkt+e2rngncmDCLiJwPtgHGTd
    AiAqY+DhctC2KEiIrteTxK7FPFq7BkJ8PhCGFRp3eCNvRg==
    -----END CERTIFICATE-----
  PEM
}

resource "aws_iam_user_policy" "alice" {
  count  = var.revision
  name   = "inline-${count.index}"
  user   = aws_iam_user.alice.name
  policy = local.policy
}

resource "aws_iam_user_policies_exclusive" "alice" {
  user_name    = aws_iam_user.alice.name
  policy_names = aws_iam_user_policy.alice[*].name
}

resource "aws_iam_user_policy_attachment" "alice" {
  count      = var.revision
  user       = aws_iam_user.alice.name
  policy_arn = local.managed[count.index]
}

resource "aws_iam_user_policy_attachments_exclusive" "alice" {
  user_name   = aws_iam_user.alice.name
  policy_arns = aws_iam_user_policy_attachment.alice[*].policy_arn
}

# Groups

resource "aws_iam_group" "developers" {
  name = "developers"
  path = "/revision-${var.revision}/"
}

resource "aws_iam_group" "operators" {
  name = "operators"
}

resource "aws_iam_group" "auditors" {
  name = "auditors"
}

resource "aws_iam_user_group_membership" "alice" {
  user   = aws_iam_user.alice.name
  groups = [local.is_changed ? aws_iam_group.operators.name : aws_iam_group.developers.name]
}

resource "aws_iam_group_membership" "auditors" {
  name  = "auditors"
  group = aws_iam_group.auditors.name
  users = local.is_changed ? [aws_iam_user.alice.name] : [aws_iam_user.bob.name]
}

resource "aws_iam_group_policy" "developers" {
  count  = var.revision
  name   = "inline-${count.index}"
  group  = aws_iam_group.developers.name
  policy = local.policy
}

resource "aws_iam_group_policies_exclusive" "developers" {
  group_name   = aws_iam_group.developers.name
  policy_names = aws_iam_group_policy.developers[*].name
}

resource "aws_iam_group_policy_attachment" "developers" {
  count      = var.revision
  group      = aws_iam_group.developers.name
  policy_arn = local.managed[count.index]
}

resource "aws_iam_group_policy_attachments_exclusive" "developers" {
  group_name  = aws_iam_group.developers.name
  policy_arns = aws_iam_group_policy_attachment.developers[*].policy_arn
}

# Roles

data "aws_iam_policy_document" "trust" {
  statement {
    actions = ["sts:AssumeRole"]

    principals {
      type        = "AWS"
      identifiers = [local.is_changed ? aws_iam_user.bob.arn : aws_iam_user.alice.arn]
    }

    principals {
      type        = "Service"
      identifiers = ["ec2.amazonaws.com"]
    }
  }

  statement {
    actions = ["sts:AssumeRoleWithWebIdentity"]

    principals {
      type        = "Federated"
      identifiers = [aws_iam_openid_connect_provider.main.arn]
    }

    condition {
      test     = "StringEquals"
      variable = "login.example.com/realms/main:aud"
      values   = ["sts.amazonaws.com"]
    }
  }
}

resource "aws_iam_role" "app" {
  name                 = "app"
  path                 = "/apps/"
  description          = local.is_changed ? null : "The application"
  assume_role_policy   = data.aws_iam_policy_document.trust.json
  max_session_duration = 3600 * var.revision
  permissions_boundary = local.is_changed ? data.aws_iam_policy.boundary.arn : null
  tags                 = local.tags
}

resource "aws_iam_role" "batch" {
  name_prefix        = "batch-"
  assume_role_policy = data.aws_iam_policy_document.trust.json
}

resource "aws_iam_role_policy" "app" {
  count  = var.revision
  name   = "inline-${count.index}"
  role   = aws_iam_role.app.name
  policy = local.policy
}

resource "aws_iam_role_policies_exclusive" "app" {
  role_name    = aws_iam_role.app.name
  policy_names = aws_iam_role_policy.app[*].name
}

resource "aws_iam_role_policy_attachment" "app" {
  count      = var.revision
  role       = aws_iam_role.app.name
  policy_arn = local.managed[count.index]
}

resource "aws_iam_role_policy_attachments_exclusive" "app" {
  role_name   = aws_iam_role.app.name
  policy_arns = aws_iam_role_policy_attachment.app[*].policy_arn
}

resource "aws_iam_instance_profile" "main" {
  name = "servers"
  role = local.is_changed ? aws_iam_role.batch.name : aws_iam_role.app.name
  tags = local.tags
}

resource "aws_iam_service_linked_role" "main" {
  aws_service_name = "autoscaling.amazonaws.com"
  custom_suffix    = "terraform"
  description      = "Revision ${var.revision}"
  tags             = local.tags
}

resource "aws_iam_policy_attachment" "shared" {
  name       = "shared"
  policy_arn = aws_iam_policy.shared.arn
  users      = [aws_iam_user.bob.name]
  groups     = local.is_changed ? [] : [aws_iam_group.auditors.name]
  roles      = local.is_changed ? [aws_iam_role.batch.name] : []
}

# Data sources

data "aws_iam_account_alias" "main" {
  depends_on = [aws_iam_account_alias.main]
}

data "aws_iam_openid_connect_provider" "main" {
  url = "https://${aws_iam_openid_connect_provider.main.url}"
}

data "aws_iam_user" "alice" {
  user_name = aws_iam_user.alice.name
}

data "aws_iam_users" "people" {
  path_prefix = aws_iam_user.alice.path
}

data "aws_iam_access_keys" "alice" {
  user = aws_iam_access_key.alice.user
}

data "aws_iam_user_ssh_key" "alice" {
  username          = aws_iam_user.alice.name
  ssh_public_key_id = aws_iam_user_ssh_key.alice.ssh_public_key_id
  encoding          = "PEM"
}

data "aws_iam_group" "auditors" {
  group_name = aws_iam_group_membership.auditors.group
}

data "aws_iam_role" "app" {
  name = aws_iam_role.app.name
}

data "aws_iam_roles" "apps" {
  path_prefix = aws_iam_role.app.path
}

data "aws_iam_role_policies" "app" {
  role_name  = aws_iam_role.app.name
  depends_on = [aws_iam_role_policy.app]
}

data "aws_iam_role_policy_attachments" "app" {
  role_name  = aws_iam_role.app.name
  depends_on = [aws_iam_role_policy_attachment.app]
}

data "aws_iam_instance_profile" "main" {
  name = aws_iam_instance_profile.main.name
}

data "aws_iam_instance_profiles" "main" {
  role_name = aws_iam_instance_profile.main.role
}

data "aws_iam_session_context" "app" {
  arn = "arn:aws:sts::${split(":", aws_iam_role.app.arn)[4]}:assumed-role/${aws_iam_role.app.name}/session"
}

data "aws_iam_principal_policy_simulation" "alice" {
  policy_source_arn = aws_iam_user.alice.arn
  action_names      = ["kms:Encrypt"]
  depends_on        = [aws_iam_user_policy.alice, aws_iam_policy.keys]

  context {
    key    = "aws:MultiFactorAuthPresent"
    type   = "boolean"
    values = ["true"]
  }
}

locals {
  findings = {
    account_alias           = data.aws_iam_account_alias.main.account_alias == "terraform-${var.revision}"
    access_keys             = one(data.aws_iam_access_keys.alice.access_keys).status == local.status
    group                   = one(data.aws_iam_group.auditors.users).user_name == (local.is_changed ? "alice" : "bob")
    instance_profile        = data.aws_iam_instance_profile.main.role_name == aws_iam_instance_profile.main.role
    instance_profiles       = one(data.aws_iam_instance_profiles.main.names) == "servers"
    openid_connect_provider = contains(data.aws_iam_openid_connect_provider.main.client_id_list, "app-${var.revision}")
    policy                  = jsondecode(data.aws_iam_policy.keys.policy) == jsondecode(local.policy)
    policy_simulation       = data.aws_iam_principal_policy_simulation.alice.all_allowed == local.is_changed
    role                    = data.aws_iam_role.app.max_session_duration == 3600 * var.revision
    role_policies           = length(data.aws_iam_role_policies.app.policy_names) == var.revision
    role_policy_attachments = length(data.aws_iam_role_policy_attachments.app.attached_policies) == var.revision
    roles                   = one(data.aws_iam_roles.apps.names) == "app"
    session_context         = data.aws_iam_session_context.app.issuer_arn == aws_iam_role.app.arn
    user                    = data.aws_iam_user.alice.tags == tomap(local.tags)
    user_ssh_key            = startswith(data.aws_iam_user_ssh_key.alice.public_key, "-----BEGIN PUBLIC KEY-----")
    users                   = one(data.aws_iam_users.people.names) == "alice"
  }
}

output "imports" {
  value = {
    "aws_iam_access_key.alice"                              = aws_iam_access_key.alice.id
    "aws_iam_account_alias.main"                            = aws_iam_account_alias.main.id
    "aws_iam_account_password_policy.main"                  = aws_iam_account_password_policy.main.id
    "aws_iam_group.auditors"                                = "auditors"
    "aws_iam_group.developers"                              = "developers"
    "aws_iam_group.operators"                               = "operators"
    "aws_iam_group_policies_exclusive.developers"           = "developers"
    "aws_iam_group_policy.developers[0]"                    = "developers:inline-0"
    "aws_iam_group_policy_attachment.developers[0]"         = "developers/${aws_iam_policy.keys.arn}"
    "aws_iam_group_policy_attachments_exclusive.developers" = "developers"
    "aws_iam_instance_profile.main"                         = "servers"
    "aws_iam_openid_connect_provider.main"                  = aws_iam_openid_connect_provider.main.arn
    "aws_iam_policy.keys"                                   = aws_iam_policy.keys.arn
    "aws_iam_policy.shared"                                 = aws_iam_policy.shared.arn
    "aws_iam_role.app"                                      = "app"
    "aws_iam_role.batch"                                    = aws_iam_role.batch.name
    "aws_iam_role_policies_exclusive.app"                   = "app"
    "aws_iam_role_policy.app[0]"                            = "app:inline-0"
    "aws_iam_role_policy_attachment.app[0]"                 = "app/${aws_iam_policy.keys.arn}"
    "aws_iam_role_policy_attachments_exclusive.app"         = "app"
    "aws_iam_service_linked_role.main"                      = aws_iam_service_linked_role.main.arn
    "aws_iam_signing_certificate.alice"                     = aws_iam_signing_certificate.alice.id
    "aws_iam_user.alice"                                    = "alice"
    "aws_iam_user.bob"                                      = "bob"
    "aws_iam_user.renamed"                                  = aws_iam_user.renamed.name
    "aws_iam_user_group_membership.alice"                   = "alice/${one(aws_iam_user_group_membership.alice.groups)}"
    "aws_iam_user_login_profile.alice"                      = "alice"
    "aws_iam_user_policies_exclusive.alice"                 = "alice"
    "aws_iam_user_policy.alice[0]"                          = "alice:inline-0"
    "aws_iam_user_policy_attachment.alice[0]"               = "alice/${aws_iam_policy.keys.arn}"
    "aws_iam_user_policy_attachments_exclusive.alice"       = "alice"
    "aws_iam_user_ssh_key.alice"                            = "alice:${aws_iam_user_ssh_key.alice.ssh_public_key_id}:SSH"
    "aws_iam_virtual_mfa_device.main"                       = aws_iam_virtual_mfa_device.main.arn
  }

  precondition {
    condition     = alltrue(values(local.findings))
    error_message = "A data source returned a wrong value: ${jsonencode(local.findings)}"
  }
}

output "not_importable" {
  value = ["aws_iam_group_membership", "aws_iam_policy_attachment"]
}

output "import_differences" {
  value = {
    "aws_iam_user.renamed"     = ["force_destroy"]
    aws_iam_user_login_profile = ["password_length", "password_reset_required"]
  }
}
