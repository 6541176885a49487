data "aws_resourcegroupstaggingapi_required_tags" "main" {}
