variable "revision" {
  type = number
}

locals {
  is_changed = var.revision == 2
  topic      = "arn:aws:sns:us-east-1:000000000000:alarms"
  # The change removes one tag, modifies one and adds one.
  tags = { revision = var.revision, "only-${var.revision}" = "" }
}

resource "aws_cloudwatch_metric_alarm" "denials" {
  alarm_name          = "Denied calls: KMS"
  alarm_description   = local.is_changed ? null : "Calls that a policy denied"
  actions_enabled     = local.is_changed
  namespace           = "Strongroom"
  metric_name         = "DeniedCalls"
  statistic           = "Sum"
  unit                = "Count"
  period              = 300
  evaluation_periods  = 3
  datapoints_to_alarm = var.revision
  comparison_operator = "GreaterThanThreshold"
  threshold           = local.is_changed ? 2.5 : 0
  treat_missing_data  = "notBreaching"
  alarm_actions       = [local.topic]
  ok_actions          = local.is_changed ? [] : [local.topic]
  tags                = local.tags
}

resource "aws_cloudwatch_metric_alarm" "latency" {
  alarm_name                            = "latency"
  namespace                             = "Strongroom"
  metric_name                           = "Latency"
  dimensions                            = { Service = "kms", Operation = local.is_changed ? "Decrypt" : "Encrypt" }
  extended_statistic                    = "p99"
  evaluate_low_sample_count_percentiles = "ignore"
  period                                = 60
  evaluation_periods                    = 5
  comparison_operator                   = "GreaterThanOrEqualToThreshold"
  threshold                             = 250
}

resource "aws_cloudwatch_metric_alarm" "error_rate" {
  alarm_name          = "error-rate"
  evaluation_periods  = 2
  comparison_operator = "GreaterThanThreshold"
  threshold           = 1

  metric_query {
    id          = "rate"
    expression  = local.is_changed ? "100 * FILL(errors, 0) / requests" : "100 * errors / requests"
    label       = "Error rate"
    return_data = true
  }

  dynamic "metric_query" {
    for_each = { errors = "Errors", requests = "Requests" }

    content {
      id = metric_query.key

      metric {
        namespace   = "Shop"
        metric_name = metric_query.value
        dimensions  = { Stage = "production" }
        period      = 120
        stat        = "Sum"
      }
    }
  }
}

resource "aws_cloudwatch_dashboard" "main" {
  dashboard_name = "keys"
  dashboard_body = jsonencode({
    widgets = [
      { type = "text", properties = { markdown = "# Revision ${var.revision}" } },
      { type = "alarm", properties = { alarms = [aws_cloudwatch_metric_alarm.denials.arn] } },
      { type = "metric", properties = { region = "us-east-1", metrics = [["Strongroom", "DeniedCalls"]] } },
    ]
  })
}

output "imports" {
  value = {
    "aws_cloudwatch_dashboard.main"          = aws_cloudwatch_dashboard.main.dashboard_name
    "aws_cloudwatch_metric_alarm.denials"    = aws_cloudwatch_metric_alarm.denials.alarm_name
    "aws_cloudwatch_metric_alarm.error_rate" = aws_cloudwatch_metric_alarm.error_rate.alarm_name
    "aws_cloudwatch_metric_alarm.latency"    = aws_cloudwatch_metric_alarm.latency.alarm_name
  }
}
