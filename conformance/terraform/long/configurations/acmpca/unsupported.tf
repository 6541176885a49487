resource "aws_acmpca_policy" "unsupported" {
  resource_arn = aws_acmpca_certificate_authority.root.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = "111122223333" }
      Action    = "acm-pca:GetCertificate"
      Resource  = aws_acmpca_certificate_authority.root.arn
    }]
  })
}

# Fails with: KeyStorageSecurityStandard is not supported
resource "aws_acmpca_certificate_authority" "fips" {
  key_storage_security_standard = "FIPS_140_2_LEVEL_3_OR_HIGHER"

  certificate_authority_configuration {
    key_algorithm     = "EC_prime256v1"
    signing_algorithm = "SHA256WITHECDSA"

    subject {
      common_name = "Unsupported"
    }
  }
}

# Fails with: OCSP is not supported
resource "aws_acmpca_certificate_authority" "ocsp" {
  revocation_configuration {
    ocsp_configuration {
      enabled = true
    }
  }

  certificate_authority_configuration {
    key_algorithm     = "EC_prime256v1"
    signing_algorithm = "SHA256WITHECDSA"

    subject {
      common_name = "Unsupported"
    }
  }
}

# Fails with: not stored in S3
resource "aws_acmpca_certificate_authority" "crl_bucket" {
  revocation_configuration {
    crl_configuration {
      enabled        = true
      s3_bucket_name = "crls"
    }
  }

  certificate_authority_configuration {
    key_algorithm     = "EC_prime256v1"
    signing_algorithm = "SHA256WITHECDSA"

    subject {
      common_name = "Unsupported"
    }
  }
}
