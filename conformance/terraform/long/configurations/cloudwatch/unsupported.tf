# Fails with: operation PutAlarmMuteRule
resource "aws_cloudwatch_alarm_mute_rule" "unsupported" {
  name = "nights"

  rule {
    schedule {
      expression = "cron(0 2 * * *)"
      duration   = "PT4H"
    }
  }
}

# Fails with: Composite alarms are not supported
resource "aws_cloudwatch_composite_alarm" "unsupported" {
  alarm_name = "either"
  alarm_rule = "ALARM(one) OR ALARM(other)"
}

# Fails with: operation PutInsightRule
resource "aws_cloudwatch_contributor_insight_rule" "unsupported" {
  rule_name       = "callers"
  rule_definition = "{}"
}

# Fails with: operation PutManagedInsightRules
resource "aws_cloudwatch_contributor_managed_insight_rule" "unsupported" {
  resource_arn  = "arn:aws:dynamodb:us-east-1:000000000000:table/example"
  template_name = "example"
}

# Fails with: operation PutMetricStream
resource "aws_cloudwatch_metric_stream" "unsupported" {
  firehose_arn  = "arn:aws:firehose:us-east-1:000000000000:deliverystream/example"
  role_arn      = "arn:aws:iam::000000000000:role/example"
  output_format = "json"
}

# Fails with: operation StartOTelEnrichment
resource "aws_cloudwatch_otel_enrichment" "unsupported" {}

# Fails with: operation ListManagedInsightRules
data "aws_cloudwatch_contributor_managed_insight_rules" "unsupported" {
  resource_arn = "arn:aws:dynamodb:us-east-1:000000000000:table/example"
}

# Fails with: Anomaly detection alarms are not supported
resource "aws_cloudwatch_metric_alarm" "anomaly" {
  alarm_name          = "anomaly"
  comparison_operator = "GreaterThanUpperThreshold"
  evaluation_periods  = 1
  threshold_metric_id = "band"

  metric_query {
    id          = "band"
    expression  = "ANOMALY_DETECTION_BAND(m)"
    return_data = true
  }
}

# Fails with: PromQL alarms
resource "aws_cloudwatch_metric_alarm" "promql" {
  alarm_name          = "promql"
  evaluation_interval = 60

  evaluation_criteria {
    promql_criteria {
      query = "up == 0"
    }
  }
}
