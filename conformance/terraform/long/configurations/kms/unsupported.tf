# The provider itself rejects this data source, also on AWS.
# Fails with: aws_kms_secrets
data "aws_kms_secret" "removed" {
  secret {
    name    = "data"
    payload = data.aws_kms_ciphertext.main.ciphertext_blob
  }
}
