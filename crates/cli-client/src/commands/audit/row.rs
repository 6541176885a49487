//! The columns of a CloudTrail event, as the console also exports them.

use serde_json::Value;

pub(super) const HEADER: [&str; 14] = [
    "time",
    "source",
    "operation",
    "region",
    "account",
    "principal",
    "access_key_id",
    "source_address",
    "result",
    "message",
    "resources",
    "event_id",
    "request_id",
    "parameters",
];

/// Returns the cells under [`HEADER`].
pub(super) fn cells(event: &Value) -> [String; 14] {
    let cell = |pointer| text(event, &[pointer]).to_owned();
    [
        cell("/eventTime"),
        cell("/eventSource"),
        cell("/eventName"),
        cell("/awsRegion"),
        cell("/recipientAccountId"),
        caller(event),
        cell("/userIdentity/accessKeyId"),
        cell("/sourceIPAddress"),
        event
            .get("errorCode")
            .and_then(Value::as_str)
            .unwrap_or("Success")
            .to_owned(),
        cell("/errorMessage"),
        resources(event),
        cell("/eventID"),
        cell("/requestID"),
        event
            .get("requestParameters")
            .filter(|value| !value.is_null())
            .map(Value::to_string)
            .unwrap_or_default(),
    ]
}

/// Returns a line with the fields that the local log has, in their order.
pub(super) fn line(event: &Value) -> String {
    let [
        time,
        _,
        _,
        region,
        _,
        principal,
        _,
        address,
        result,
        _,
        resources,
        id,
        ..,
    ] = cells(event);
    let operation = operation(event);
    format!("{id} {time} {operation} {region} {principal} {address} {result} {resources}")
}

/// Returns the service and the name of the event, such as `kms:Decrypt`.
pub(crate) fn operation(event: &Value) -> String {
    let service = text(event, &["/eventSource"]).trim_end_matches(".amazonaws.com");
    format!("{service}:{}", text(event, &["/eventName"]))
}

/// Returns the principal, after the person behind it if it is a session.
fn caller(event: &Value) -> String {
    let person = match text(event, &["/userIdentity/type"]) {
        "FederatedUser" => "/userIdentity/sessionContext/sessionIssuer/arn",
        _ => "/userIdentity/sessionContext/startedBy",
    };
    match text(event, &[person]) {
        "" => principal(event).to_owned(),
        person => format!("{person} as {}", principal(event)),
    }
}

pub(crate) fn principal(event: &Value) -> &str {
    let pointers: &[&str] = match text(event, &["/userIdentity/type"]) {
        "WebIdentityUser" => &[
            "/responseElements/assumedRoleUser/arn",
            "/requestParameters/roleSessionName",
            "/userIdentity/userName",
        ],
        _ => &[
            "/userIdentity/arn",
            "/serviceEventDetails/user",
            "/userIdentity/accountId",
            "/userIdentity/invokedBy",
        ],
    };
    text(event, pointers)
}

/// Returns the first of these members that is a text, or "".
pub(crate) fn text<'e>(event: &'e Value, pointers: &[&str]) -> &'e str {
    pointers
        .iter()
        .find_map(|pointer| event.pointer(pointer)?.as_str())
        .unwrap_or_default()
}

fn resources(event: &Value) -> String {
    let resources = event
        .get("resources")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let arns: Vec<_> = resources
        .map(|resource| text(resource, &["/ARN", "/ARNPrefix"]))
        .collect();
    arns.join(" ")
}
