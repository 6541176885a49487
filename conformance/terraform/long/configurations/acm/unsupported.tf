# Fails with: cannot issue publicly trusted certificates
resource "aws_acm_certificate" "public" {
  domain_name       = "web.example.com"
  validation_method = "DNS"
}

# Fails with: no validation necessary
resource "aws_acm_certificate_validation" "unsupported" {
  certificate_arn = aws_acm_certificate.web.arn
}
