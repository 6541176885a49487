resource "aws_acm_certificate" "unsupported" {
  domain_name       = "web.example.com"
  validation_method = "DNS"
}

resource "aws_acm_certificate_validation" "unsupported" {
  certificate_arn = "arn:aws:acm:us-east-1:000000000000:certificate/00000000-0000-4000-8000-000000000000"
}

data "aws_acm_certificate" "unsupported" {
  domain = "web.example.com"
}
