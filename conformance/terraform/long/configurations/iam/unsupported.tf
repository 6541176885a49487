resource "aws_iam_organizations_features" "unsupported" {
  enabled_features = ["RootSessions"]
}

resource "aws_iam_outbound_web_identity_federation" "unsupported" {}

resource "aws_iam_saml_provider" "unsupported" {
  name                   = "example"
  saml_metadata_document = format("<EntityDescriptor>%1000s</EntityDescriptor>", "")
}

resource "aws_iam_security_token_service_preferences" "unsupported" {
  global_endpoint_token_version = "v2Token"
}

resource "aws_iam_server_certificate" "unsupported" {
  certificate_body = "certificate"
  private_key      = "key"
}

resource "aws_iam_service_specific_credential" "unsupported" {
  service_name = "codecommit.amazonaws.com"
  user_name    = aws_iam_user.alice.name
}

data "aws_iam_outbound_web_identity_federation" "unsupported" {}

data "aws_iam_saml_provider" "unsupported" {
  arn = "arn:aws:iam::000000000000:saml-provider/example"
}

data "aws_iam_server_certificate" "unsupported" {
  name = "example"
}
