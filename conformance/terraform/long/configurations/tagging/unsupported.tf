data "aws_resourcegroupstaggingapi_required_tags" "main" {}

# Services that Strongroom lacks, one for each protocol.

# Fails with: does not provide the service 'dynamodb'
resource "aws_dynamodb_resource_policy" "json" {
  resource_arn = "arn:aws:dynamodb:us-east-1:000000000000:table/orders"
  policy       = "{}"
}

# Fails with: does not provide the service 'sqs'
resource "aws_sqs_queue" "query_compatible" {}

# Fails with: does not provide the service 'sns'
resource "aws_sns_topic" "query" {}

# Fails with: does not provide the service 'ec2'
resource "aws_vpc" "ec2" {
  cidr_block = "10.0.0.0/16"
}

# Fails with: does not provide the service 'lambda'
resource "aws_lambda_permission" "rest_json" {
  function_name = "rotate"
  action        = "lambda:InvokeFunction"
  principal     = "secretsmanager.amazonaws.com"
}

# Fails with: does not provide the service 'route53'
resource "aws_route53_zone" "rest_xml" {
  name = "example.com"
}
