//! The shapes of CloudWatch, version 2010-08-01, named and limited as in botocore's model. They carry no
//! meaning of ours.

use crate::error::{QueryException, Refusal};
use crate::shape::{NoOutput, NotShape, OperationModel};
use crate::xml;

mod alarms;
mod common;
mod custom;
mod dashboards;
mod data;
mod descriptions;
mod metrics;
mod parameters;
mod statistics;
mod tags;
pub mod text;

pub use alarms::*;
pub use common::*;
pub use custom::*;
pub use dashboards::*;
pub use data::*;
pub use descriptions::*;
pub use metrics::*;
pub use statistics::*;
pub use tags::*;

/// The content type of requests and replies in AWS JSON.
pub const CONTENT_TYPE: &str = "application/x-amz-json-1.0";
/// What the targets of operations begin with; the name of the service in the paths of Smithy RPC v2 CBOR.
pub const TARGET_PREFIX: &str = "GraniteServiceVersion20100801";
/// The namespace of the shapes, which names of errors begin with.
const SHAPE_NAMESPACE: &str = "com.amazonaws.cloudwatch";

/// How it speaks Query.
pub const QUERY: xml::Service = xml::Service {
    signing_name: "monitoring",
    version: "2010-08-01",
    namespace: "http://monitoring.amazonaws.com/doc/2010-08-01/",
};

/// Every operation of the API that is served.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<DeleteAlarmsInput, NoOutput>("DeleteAlarms"),
    OperationModel::new::<DeleteDashboardsInput, DeleteDashboardsOutput>("DeleteDashboards"),
    OperationModel::new::<DescribeAlarmHistoryInput, DescribeAlarmHistoryOutput>(
        "DescribeAlarmHistory",
    ),
    OperationModel::new::<DescribeAlarmsInput, DescribeAlarmsOutput>("DescribeAlarms"),
    OperationModel::new::<DescribeAlarmsForMetricInput, DescribeAlarmsForMetricOutput>(
        "DescribeAlarmsForMetric",
    ),
    OperationModel::new::<DisableAlarmActionsInput, NoOutput>("DisableAlarmActions"),
    OperationModel::new::<EnableAlarmActionsInput, NoOutput>("EnableAlarmActions"),
    OperationModel::new::<GetDashboardInput, GetDashboardOutput>("GetDashboard"),
    OperationModel::new::<GetMetricDataInput, GetMetricDataOutput>("GetMetricData"),
    OperationModel::new::<GetMetricStatisticsInput, GetMetricStatisticsOutput>(
        "GetMetricStatistics",
    ),
    OperationModel::new::<ListDashboardsInput, ListDashboardsOutput>("ListDashboards"),
    OperationModel::new::<ListMetricsInput, ListMetricsOutput>("ListMetrics"),
    OperationModel::new::<ListTagsForResourceInput, ListTagsForResourceOutput>(
        "ListTagsForResource",
    ),
    OperationModel::new::<PutDashboardInput, PutDashboardOutput>("PutDashboard"),
    OperationModel::new::<PutMetricAlarmInput, NoOutput>("PutMetricAlarm"),
    OperationModel::new::<PutMetricDataInput, NoOutput>("PutMetricData"),
    OperationModel::new::<SetAlarmStateInput, NoOutput>("SetAlarmState"),
    OperationModel::new::<TagResourceInput, TagResourceOutput>("TagResource"),
    OperationModel::new::<UntagResourceInput, UntagResourceOutput>("UntagResource"),
];

/// The `__type` of an error in AWS JSON and in CBOR: the absolute id of its shape, which differs from its code
/// in Query (Smithy, awsQueryCompatible).
pub fn error_type(exception: QueryException) -> String {
    let shape = match exception {
        QueryException::DashboardInvalidInput => "DashboardInvalidInputError",
        QueryException::DashboardNotFound => "DashboardNotFoundError",
        QueryException::InvalidFormat => "InvalidFormatFault",
        QueryException::LimitExceededFault => "LimitExceededFault",
        QueryException::InternalServiceError => "InternalServiceFault",
        QueryException::InvalidParameterCombination => "InvalidParameterCombinationException",
        QueryException::InvalidParameterValue => "InvalidParameterValueException",
        QueryException::MissingParameter => "MissingRequiredParameterException",
        other => other.name(),
    };
    format!("{SHAPE_NAMESPACE}#{shape}")
}

/// What a client is told of an input that does not fit its shape: SerializationException, MissingParameter of the first required
/// member that is absent, the error of a request for metrics, or ValidationError with every violated constraint.
pub fn refuse_input(error: &NotShape) -> Refusal {
    match error {
        NotShape::NotJson | NotShape::Malformed(_) => error.json(),
        NotShape::Violated(violations) => match violations.first_absent() {
            Some(path) => Refusal::new(QueryException::MissingParameter, text::required(path)),
            None => parameters::refusal(violations).unwrap_or_else(|| error.query()),
        },
    }
}

#[cfg(test)]
mod tests;
