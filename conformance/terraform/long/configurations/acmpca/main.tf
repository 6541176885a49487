variable "revision" {
  type = number
}

resource "aws_acmpca_certificate_authority" "root" {
  type = "ROOT"
  # The change removes one tag, modifies one and adds one.
  tags = { revision = var.revision, "only-${var.revision}" = "" }

  certificate_authority_configuration {
    key_algorithm     = "EC_secp384r1"
    signing_algorithm = "SHA384WITHECDSA"

    subject {
      common_name  = "Example Root"
      organization = "Example"
      country      = "DE"
    }
  }

  revocation_configuration {
    crl_configuration {
      enabled            = true
      custom_cname       = "pki.example.com"
      expiration_in_days = 7 * var.revision
    }
  }
}

# Destroying this certificate succeeds although it cannot be revoked.
resource "aws_acmpca_certificate" "root" {
  certificate_authority_arn   = aws_acmpca_certificate_authority.root.arn
  certificate_signing_request = aws_acmpca_certificate_authority.root.certificate_signing_request
  signing_algorithm           = "SHA384WITHECDSA"
  template_arn                = "arn:aws:acm-pca:::template/RootCACertificate/V1"

  validity {
    type  = "YEARS"
    value = 10
  }
}

resource "aws_acmpca_certificate_authority_certificate" "root" {
  certificate_authority_arn = aws_acmpca_certificate_authority.root.arn
  certificate               = aws_acmpca_certificate.root.certificate
  certificate_chain         = aws_acmpca_certificate.root.certificate_chain
}

resource "aws_acmpca_certificate_authority" "subordinate" {
  usage_mode = "SHORT_LIVED_CERTIFICATE"

  certificate_authority_configuration {
    key_algorithm     = "EC_prime256v1"
    signing_algorithm = "SHA256WITHECDSA"

    subject {
      common_name = "Example Subordinate"
    }
  }
}

# There is no depends_on: the provider retries until the issuer has its certificate. The change
# revokes this certificate, and imports its successor.
resource "aws_acmpca_certificate" "subordinate" {
  certificate_authority_arn   = aws_acmpca_certificate_authority.root.arn
  certificate_signing_request = aws_acmpca_certificate_authority.subordinate.certificate_signing_request
  signing_algorithm           = "SHA384WITHECDSA"
  template_arn                = "arn:aws:acm-pca:::template/SubordinateCACertificate_PathLen0/V1"

  validity {
    type  = "MONTHS"
    value = 12 * var.revision
  }
}

resource "aws_acmpca_certificate_authority_certificate" "subordinate" {
  certificate_authority_arn = aws_acmpca_certificate_authority.subordinate.arn
  certificate               = aws_acmpca_certificate.subordinate.certificate
  certificate_chain         = aws_acmpca_certificate.subordinate.certificate_chain
}

resource "aws_acmpca_certificate" "server" {
  certificate_authority_arn   = aws_acmpca_certificate_authority.subordinate.arn
  signing_algorithm           = "SHA256WITHECDSA"
  template_arn                = "arn:aws:acm-pca:::template/EndEntityCertificate_APIPassthrough/V1"
  api_passthrough             = jsonencode({ Subject = { CommonName = "web.example.com", Organization = "Example" } })
  certificate_signing_request = <<-PEM
    -----BEGIN CERTIFICATE REQUEST-----
    MIIBATCBqQIBADAaMRgwFgYDVQQDDA93ZWIuZXhhbXBsZS5jb20wWTATBgcqhkjO
    PQIBBggqhkjOPQMBBwNCAATWLi4y82IrJannLnsZbqUJPQA6D4QekSbqdSQerp3J
    WDMR3+KWnKNHYAQ3Xuccs5pHGgoqAa4JXPeNoa218GdGoC0wKwYJKoZIhvcNAQkO
    MR4wHDAaBgNVHREEEzARgg93ZWIuZXhhbXBsZS5jb20wCgYIKoZIzj0EAwIDRwAw
    RAIgKArPhvahkPE5xMSwsN9oRPbndRuFMlf+0Oj7VcPZ0b0CICjq7SILvdRzEQEn
    ygSrk4cFJ3r1DVWutcQng6xa/mIs
    -----END CERTIFICATE REQUEST-----
  PEM

  validity {
    type  = "DAYS"
    value = 5 + var.revision
  }
}

# This CA never gets a certificate, so the provider cannot disable it before it deletes it.
resource "aws_acmpca_certificate_authority" "pending" {
  certificate_authority_configuration {
    key_algorithm     = "RSA_2048"
    signing_algorithm = "SHA256WITHRSA"

    subject {
      common_name = "Example Pending"
    }
  }
}

data "aws_acmpca_certificate_authority" "subordinate" {
  arn        = aws_acmpca_certificate_authority.subordinate.arn
  depends_on = [aws_acmpca_certificate_authority_certificate.subordinate]

  lifecycle {
    postcondition {
      condition     = self.status == "ACTIVE"
      error_message = "The subordinate CA is not active."
    }
  }
}

data "aws_acmpca_certificate" "server" {
  arn                       = aws_acmpca_certificate.server.arn
  certificate_authority_arn = aws_acmpca_certificate.server.certificate_authority_arn

  lifecycle {
    postcondition {
      condition     = endswith(self.certificate_chain, aws_acmpca_certificate.root.certificate)
      error_message = "The server's chain does not end with the root."
    }
  }
}

output "imports" {
  value = {
    "aws_acmpca_certificate.root"                              = aws_acmpca_certificate.root.arn
    "aws_acmpca_certificate.server"                            = aws_acmpca_certificate.server.arn
    "aws_acmpca_certificate.subordinate"                       = aws_acmpca_certificate.subordinate.arn
    "aws_acmpca_certificate_authority.pending"                 = aws_acmpca_certificate_authority.pending.arn
    "aws_acmpca_certificate_authority.root"                    = aws_acmpca_certificate_authority.root.arn
    "aws_acmpca_certificate_authority.subordinate"             = aws_acmpca_certificate_authority.subordinate.arn
    "aws_acmpca_certificate_authority_certificate.root"        = aws_acmpca_certificate_authority.root.arn
    "aws_acmpca_certificate_authority_certificate.subordinate" = aws_acmpca_certificate_authority.subordinate.arn
  }
}

output "import_differences" {
  value = {
    aws_acmpca_certificate = ["api_passthrough", "certificate_signing_request", "signing_algorithm", "template_arn", "validity"]
  }
}
