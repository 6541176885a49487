//! Texts of CloudWatch, by the exception they belong to. Sources as in `crate::text`.

// --- MissingParameter ---

/// OBS in PutMetricData: `parameter` is its name in Query.
pub fn required(parameter: &str) -> String {
    format!("The parameter {parameter} is required.")
}

// --- InvalidParameterCombination ---

/// OBS: `asked` datapoints, of which one answer has `max` at most.
pub fn too_many_datapoints(asked: i64, max: i64) -> String {
    format!(
        "You have requested up to {asked} datapoints, which exceeds the limit of {max}. You may reduce the datapoints requested by increasing Period, or decreasing the time range."
    )
}

/// OWN: the first word of what the model has for both is MEM.
pub const NO_STATISTICS: &str =
    "At least one of the parameters Statistics and ExtendedStatistics must be specified.";

/// OBS: two members of the item at `path`.
pub fn mutually_exclusive(path: &str, one: &str, other: &str) -> String {
    format!(
        "The parameters {path}.{one} and {path}.{other} are mutually exclusive and you have specified both."
    )
}

// --- InvalidParameterValue; of GetMetricData ValidationError ---

/// OBS
pub fn invalid_value(parameter: &str, value: &str) -> String {
    format!("The value {value} for parameter {parameter} is invalid.")
}

/// OBS
pub fn not_in_set(parameter: &str, names: &[&str]) -> String {
    let names = names.join(", ");
    format!("The parameter {parameter} must be a value in the set [ {names} ].")
}

/// OWN: a text or a list.
pub fn too_long(parameter: &str, max: i64) -> String {
    format!("The parameter {parameter} must not have a size greater than {max}.")
}

/// OBS
pub const NO_TIME_RANGE: &str = "The parameter StartTime must not equal parameter EndTime.";

/// MEM
pub const TIME_RANGE_REVERSED: &str =
    "The parameter StartTime must be less than the parameter EndTime.";

/// OWN: `parameter` is the name of a period in Query; which periods there are, DOC.
pub fn invalid_period(parameter: &str) -> String {
    format!("The parameter {parameter} must be 1, 5, 10, 20, 30 or a multiple of 60.")
}

/// OWN
pub fn unknown_statistic(parameter: &str, statistic: &str) -> String {
    format!(
        "The parameter {parameter} has the value {statistic}; the supported statistics are SampleCount, Average, Sum, Minimum, Maximum and the percentiles p0 to p100."
    )
}

/// OWN
pub fn not_a_percentile(parameter: &str, statistic: &str) -> String {
    format!(
        "The parameter {parameter} has the value {statistic}; the supported extended statistics are the percentiles p0 to p100."
    )
}

/// OWN: a dimension is given twice.
pub fn repeated_dimension(name: &str) -> String {
    format!("The dimension {name} is specified more than once.")
}

/// OWN: a token of ListMetrics that is none, or of another list.
pub const INVALID_NEXT_TOKEN: &str = "The parameter NextToken is not valid for this request.";

// --- ValidationError ---

/// MEM
pub fn too_many_queries(max: usize) -> String {
    format!("The collection MetricDataQueries must not have a size greater than {max}.")
}

/// MEM
pub const NO_QUERIES: &str = "The parameter MetricDataQueries must not be empty.";

/// OWN: which ids there are, DOC.
pub fn invalid_query_id(id: &str) -> String {
    format!(
        "The value {id} for parameter Id must begin with a lower-case letter and contain only letters, digits and underscores."
    )
}

/// OWN
pub fn repeated_query_id(id: &str) -> String {
    format!("The value {id} for parameter Id is not unique in MetricDataQueries.")
}

/// OWN
pub fn not_one_of_metric_stat_and_expression(id: &str) -> String {
    format!("The query {id} must have exactly one of MetricStat and Expression.")
}

/// OWN: the part of a metric that a query must have.
pub fn incomplete_metric(id: &str, member: &str) -> String {
    format!("The metric of the query {id} must have {member}.")
}

/// OWN: no query of which the data are to be returned.
pub const NO_DATA_RETURNED: &str = "At least one query must return data.";

/// OWN; the limits DOC.
pub fn invalid_max_datapoints(max: usize) -> String {
    format!("The parameter MaxDatapoints must be at least 1 and at most {max}.")
}

// --- UnknownOperationException ---

/// OWN: why `operation` is refused, if it belongs to a type of alarm that is not supported.
pub fn unsupported_operation(operation: &str) -> Option<String> {
    let reason = match operation {
        "PutCompositeAlarm" => NO_COMPOSITE_ALARMS,
        "PutAnomalyDetector" | "DescribeAnomalyDetectors" | "DeleteAnomalyDetector" => {
            NO_ANOMALY_DETECTION
        }
        "PutLogAlarm" => "Log alarms are not supported. Use a metric alarm.",
        _ => return None,
    };
    Some(format!("{operation} is not available. {reason}"))
}

/// OWN
pub const NO_COMPOSITE_ALARMS: &str =
    "Composite alarms are not supported. Combine conditions in a metric alarm with AND or OR.";

/// OWN
pub const NO_ANOMALY_DETECTION: &str =
    "Anomaly detection alarms are not supported. Use a static Threshold.";
