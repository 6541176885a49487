resource "aws_cloudtrail_event_data_store" "main" {
  name = "shop"
}

resource "aws_cloudtrail_organization_delegated_admin_account" "main" {
  account_id = "111122223333"
}

# Fails with: SnsTopicName is not supported
resource "aws_cloudtrail" "notifying" {
  name           = "notifying"
  s3_bucket_name = "audit"
  sns_topic_name = "trails"
}

resource "aws_cloudtrail" "insights" {
  name           = "insights"
  s3_bucket_name = "audit"
  insight_selector {
    insight_type = "ApiCallRateInsight"
  }
}
