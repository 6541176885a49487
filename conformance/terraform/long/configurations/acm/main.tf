variable "revision" {
  type = number
}

# A self-signed certificate and its key for each revision.
variable "key_pairs" {
  type = list(object({ certificate = string, key = string }))
}

resource "aws_acmpca_certificate_authority" "root" {
  type = "ROOT"

  certificate_authority_configuration {
    key_algorithm     = "EC_prime256v1"
    signing_algorithm = "SHA256WITHECDSA"

    subject {
      common_name = "Example Root"
    }
  }

  tags = { revision = var.revision }
}

resource "aws_acmpca_certificate" "root" {
  certificate_authority_arn   = aws_acmpca_certificate_authority.root.arn
  certificate_signing_request = aws_acmpca_certificate_authority.root.certificate_signing_request
  signing_algorithm           = "SHA256WITHECDSA"
  template_arn                = "arn:aws:acm-pca:::template/RootCACertificate/V1"

  validity {
    type  = "YEARS"
    value = 10
  }
}

resource "aws_acmpca_certificate_authority_certificate" "root" {
  certificate_authority_arn = aws_acmpca_certificate_authority.root.arn
  certificate               = aws_acmpca_certificate.root.certificate
}

resource "aws_acmpca_permission" "renewal" {
  certificate_authority_arn = aws_acmpca_certificate_authority.root.arn
  principal                 = "acm.amazonaws.com"
  actions                   = ["GetCertificate", "IssueCertificate", "ListPermissions"]
}

resource "aws_acm_certificate" "web" {
  certificate_authority_arn = aws_acmpca_certificate_authority_certificate.root.certificate_authority_arn
  domain_name               = "web.example.com"
  subject_alternative_names = ["*.web.example.com"]
  # The change removes one tag, modifies one and adds one.
  tags = { revision = var.revision, "only-${var.revision}" = "" }
}

# The change is a reimport, together with a change of tags.
resource "aws_acm_certificate" "imported" {
  certificate_body = var.key_pairs[var.revision - 1].certificate
  private_key      = var.key_pairs[var.revision - 1].key
  tags             = { revision = var.revision }
}

data "aws_acm_certificate" "imported" {
  domain     = "revision${var.revision}"
  key_types  = ["EC_prime256v1"]
  depends_on = [aws_acm_certificate.imported]

  lifecycle {
    postcondition {
      condition     = self.arn == aws_acm_certificate.imported.arn && self.certificate == aws_acm_certificate.imported.certificate_body
      error_message = "Another certificate was found."
    }
  }
}

data "aws_acm_certificate" "web" {
  domain = aws_acm_certificate.web.domain_name
  types  = [aws_acm_certificate.web.type]

  lifecycle {
    postcondition {
      condition     = self.arn == aws_acm_certificate.web.arn && self.certificate_chain == aws_acmpca_certificate.root.certificate
      error_message = "Another certificate was found."
    }
  }
}

output "imports" {
  value = {
    "aws_acm_certificate.imported"                      = aws_acm_certificate.imported.arn
    "aws_acm_certificate.web"                           = aws_acm_certificate.web.arn
    "aws_acmpca_certificate.root"                       = aws_acmpca_certificate.root.arn
    "aws_acmpca_certificate_authority.root"             = aws_acmpca_certificate_authority.root.arn
    "aws_acmpca_certificate_authority_certificate.root" = aws_acmpca_certificate_authority.root.arn
  }
}

output "unchangeable" {
  value = ["aws_acmpca_certificate", "aws_acmpca_certificate_authority_certificate", "aws_acmpca_permission"]
}

output "not_importable" {
  value = ["aws_acmpca_permission"]
}

output "import_differences" {
  value = {
    "aws_acm_certificate.imported" = ["certificate_body", "private_key"]
    aws_acmpca_certificate         = ["certificate_signing_request", "signing_algorithm", "template_arn", "validity"]
  }
}
