//! Data events for object requests. A rejected request is recorded at once, and an admitted one
//! when the gateway reports its outcome, which it does before it responds.

use strongroom_audit::{Outcome as Recorded, Value};
use strongroom_aws::s3::admission::{Details, Outcome, ReportOutcome};
use strongroom_aws::s3::{Code, Error, Operation};
use strongroom_core::audit::data_event::DataEvent;
use strongroom_core::audit::pending_events::{Events, Full, Subject};
use strongroom_core::failure::Failure;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudtrail::data_events::{self, ObjectCall, truncate, write_all};

use super::errors::s3_error;
use super::object_request::ObjectRequest;

const RECORDED_PARAMETERS: &[&str] = &[
    "delimiter",
    "list-type",
    "partNumber",
    "prefix",
    "uploadId",
    "versionId",
];
const RECORDED_HEADERS: &[&str] = &[
    "x-amz-acl",
    "x-amz-copy-source",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-customer-algorithm",
];

/// Holds the events of an admitted request until it ends. Returns whether any trail selected one.
pub(super) fn begin(request: &ObjectRequest<'_>) -> Result<bool, Error> {
    let events = select(request).map_err(|failure| s3_error(&failure))?;
    if events.is_empty() {
        return Ok(false);
    }
    let core = request.core;
    let added = core.pending_events.add(
        core.env.clock.monotonic(),
        &request.admission.request_id,
        events,
    );
    added.map(|()| true).map_err(|Full| Code::SlowDown.into())
}

/// Writes the events of a rejected request.
pub(super) async fn record_refusal(
    request: &ObjectRequest<'_>,
    error: &Error,
) -> Result<(), Error> {
    let core = request.core;
    let selected = select(request).map_err(|failure| s3_error(&failure))?;
    let mut events = core
        .pending_events
        .take(&request.admission.request_id)
        .unwrap_or_default();
    events.extend(selected);
    let events = events.into_values().map(|event| (event, failed(error)));
    write_all(core, events.collect())
        .await
        .map_err(|failure| s3_error(&failure))
}

/// Writes the events of an admitted request. Fails with ServiceUnavailable if a restart lost them.
pub(super) async fn finish(core: &Core, report: &ReportOutcome) -> Result<(), Error> {
    let events = core.pending_events.take(&report.request_id);
    let events = events.ok_or(Code::ServiceUnavailable)?.into_iter();
    let events = events.map(|(subject, mut event)| {
        if matches!(subject, Subject::Request) && !report.response_headers.is_empty() {
            let headers = report.response_headers.iter();
            event.record.response = Some(Value::texts(
                headers.map(|(name, value)| (name.as_str(), truncate(value))),
            ));
        }
        (event, outcome(report, subject))
    });
    write_all(core, events.collect())
        .await
        .map_err(|failure| s3_error(&failure))
}

/// Writes the events whose outcome the gateway has not reported in time.
pub(crate) async fn write_overdue(core: &Core) -> Result<(), Failure> {
    let events = core.pending_events.take_overdue(core.env.clock.monotonic());
    write_without_outcome(core, events).await
}

/// Writes the events of all running requests, which a stop or a seal would lose.
pub(crate) async fn flush(core: &Core) -> Result<(), Failure> {
    write_without_outcome(core, core.pending_events.take_all()).await
}

async fn write_without_outcome(core: &Core, events: Vec<DataEvent>) -> Result<(), Failure> {
    write_all(
        core,
        events.into_iter().map(|event| (event, unknown())).collect(),
    )
    .await
}

fn select(request: &ObjectRequest<'_>) -> Result<Events<DataEvent>, Failure> {
    let parsed = request.parsed;
    let parameters = parsed
        .parameters
        .all()
        .filter(|(name, _)| RECORDED_PARAMETERS.contains(name));
    let headers = parsed
        .all_headers()
        .filter(|(name, _)| RECORDED_HEADERS.contains(name));
    let parameters: Vec<_> = parameters.chain(headers).collect();
    let call = ObjectCall {
        operation: match parsed.route.operation {
            // CloudTrail has one event name for both versions.
            Operation::ListObjectsV2 => Operation::ListObjects.name(),
            operation => operation.name(),
        },
        read_only: parsed.route.is_read_only(),
        caller: &request.caller,
        source: &request.source,
        bucket: request.bucket,
        key: parsed.address.key.as_deref(),
        request_id: &request.admission.request_id,
        parameters: &parameters,
    };
    let mut events = Events::new();
    let mut add = |subject, call: &ObjectCall<'_>| -> Result<(), Failure> {
        events.extend(data_events::select(request.core, call)?.map(|event| (subject, event)));
        Ok(())
    };
    add(Subject::Request, &call)?;
    if let Some((bucket, source)) = request.copy_source() {
        let version = source.version.as_deref().map(|id| ("versionId", id));
        let read = ObjectCall {
            operation: Operation::GetObject.name(),
            read_only: true,
            bucket,
            key: Some(&source.key),
            parameters: version.as_slice(),
            ..call
        };
        add(Subject::CopySource, &read)?;
    }
    if let Details::Deletions { offset, objects } = &request.admission.details {
        for (index, object) in objects.iter().enumerate() {
            let version = object.version.as_deref().map(|id| ("versionId", id));
            let deletion = ObjectCall {
                operation: Operation::DeleteObject.name(),
                key: Some(&object.key),
                parameters: version.as_slice(),
                ..call
            };
            add(Subject::Deletion(offset.saturating_add(index)), &deletion)?;
        }
    }
    Ok(events)
}

fn outcome(report: &ReportOutcome, subject: Subject) -> Recorded {
    if let Subject::Deletion(index) = subject
        && let Some(code) = report.failed_deletions.get(&index)
    {
        return failed(&Error::from(*code));
    }
    match &report.outcome {
        Outcome::Succeeded => Recorded::Success,
        Outcome::Failed(error) => failed(error),
        Outcome::Unknown => unknown(),
    }
}

fn failed(error: &Error) -> Recorded {
    Recorded::Exception {
        code: error.name(),
        message: truncate(&error.message).to_owned(),
    }
}

fn unknown() -> Recorded {
    Recorded::Exception {
        code: "OutcomeUnknown".to_owned(),
        message: "The request was authorized and may have taken effect.".to_owned(),
    }
}
