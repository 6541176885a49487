//! Names the operations of S3 and S3 Control that Strongroom lacks.

use super::{Code, Error, Parameters};

/// One `NAME METHOD TARGET PARAMETER…` per line; the first match counts. The target is `BUCKET`,
/// `OBJECT`, or a path of S3 Control in which `*` stands for any text.
const OPERATIONS: &str = include_str!("unsupported.txt");

/// Adds the name of the operation to a MethodNotAllowed error, which no client retries.
pub(super) fn explain(
    mut error: Error,
    method: &str,
    target: &str,
    parameters: &Parameters,
) -> Error {
    if error.code == Code::MethodNotAllowed
        && let Some(name) = find(method, target, parameters)
    {
        let general = error.code.message();
        error.message = format!("{general} Strongroom does not support the operation {name}.");
    }
    error
}

fn find(method: &str, target: &str, parameters: &Parameters) -> Option<&'static str> {
    OPERATIONS.lines().find_map(|line| {
        let mut fields = line.split(' ');
        let name = fields.next()?;
        let is_match = fields.next()? == method
            && matches_target(fields.next()?, target)
            && fields.all(|parameter| parameters.has(parameter));
        is_match.then_some(name)
    })
}

fn matches_target(pattern: &str, target: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == target,
        Some((start, end)) => target
            .strip_prefix(start)
            .is_some_and(|rest| rest.ends_with(end)),
    }
}
