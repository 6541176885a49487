# Fails with: operation GetWebIdentityToken
ephemeral "aws_sts_web_identity_token" "unsupported" {
  audience          = ["https://app.example.com"]
  signing_algorithm = "ES384"
}
