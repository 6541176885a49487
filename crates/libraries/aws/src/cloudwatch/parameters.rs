//! The errors for violated constraints in requests for metrics. AWS answers these with the errors
//! that the operations document, and only the other operations with ValidationError.

use super::{GetMetricStatisticsInput, ListMetricsInput, PutMetricDataInput, text};
use crate::error::{QueryException, Refusal};
use crate::shape::{Constraint, Shape, Violations};

const SHAPES: [&str; 3] = [
    GetMetricStatisticsInput::MODEL.name,
    ListMetricsInput::MODEL.name,
    PutMetricDataInput::MODEL.name,
];

/// Returns the error for the first violation, or `None` if that is a ValidationError.
pub(super) fn refusal(violations: &Violations) -> Option<Refusal> {
    if !SHAPES.contains(&violations.shape()) {
        return None;
    }
    let violation = violations.all().first()?;
    let (parameter, value) = (violation.parameter(), violation.value()?);
    let message = match violation.constraint() {
        Constraint::LengthMin(_) if value.is_empty() => {
            let message = text::required(parameter);
            return Some(Refusal::new(QueryException::MissingParameter, message));
        }
        Constraint::LengthMin(_) => return None,
        Constraint::LengthMax(max) => text::too_long(parameter, *max),
        Constraint::OneOf(names) => text::not_in_set(parameter, names),
        Constraint::Finite => text::invalid_value(parameter, value),
        other => format!("{} {other}.", text::invalid_value(parameter, value)),
    };
    Some(Refusal::new(QueryException::InvalidParameterValue, message))
}
