//! What no record exceeds, in whatever format it is stored, and what is cut or left out so that none does.

use strongroom_base::id::uuid_bytes;

use super::{RESOURCES_MAX, Record, RecordError, RecordView, Session, TEXT_BYTES_MAX, Value};

/// Whether `record` can be stored, once what may be cut is cut.
pub(super) fn check(record: &RecordView<'_>) -> Result<(), RecordError> {
    let identity = &record.identity;
    let issuer = identity
        .session
        .and_then(|session| session.federated_by.as_ref());
    let of_session = |text: fn(&Session) -> Option<&String>| {
        identity.session.and_then(text).map_or(0, String::len)
    };
    for (member, length) in [
        ("service", record.service.len()),
        ("operation", record.operation.len()),
        ("principal id", identity.principal_id.len()),
        ("principal", identity.arn.len()),
        ("access key id", identity.access_key_id.len()),
        ("role", of_session(|session| session.role.as_ref())),
        (
            "source identity",
            of_session(|session| session.source_identity.as_ref()),
        ),
        ("provider", of_session(|session| session.provider.as_ref())),
        (
            "issuer's id",
            issuer.map_or(0, |issuer| issuer.principal_id.len()),
        ),
        ("issuer", issuer.map_or(0, |issuer| issuer.arn.len())),
        ("source address", record.source_address.len()),
        ("exception", record.outcome.texts().0.len()),
    ] {
        within(length, TEXT_BYTES_MAX, member)?;
    }
    within(
        record.resources().count(),
        RESOURCES_MAX,
        "list of resources",
    )?;
    for (arn, _) in record.resources() {
        within(arn.len(), TEXT_BYTES_MAX, "resource")?;
    }
    Ok(())
}

/// Whether `record`, which was stored, is within what records hold.
pub(super) fn check_read(record: &Record) -> Result<(), RecordError> {
    check(&record.view())?;
    let host = record.tls.as_ref().map_or(0, |tls| tls.host.len());
    within(host, TEXT_BYTES_MAX, "host")?;
    within(record.user_agent.len(), TEXT_BYTES_MAX, "user agent")?;
    within(record.outcome.texts().1.len(), TEXT_BYTES_MAX, "message")
}

fn within(size: usize, max: usize, member: &'static str) -> Result<(), RecordError> {
    if size > max {
        Err(RecordError::TooLarge(member))
    } else {
        Ok(())
    }
}

/// The longest start of `text` that has at most `max` bytes.
pub(super) fn cut(text: &str, max: usize) -> &str {
    text.get(..text.floor_char_boundary(max)).unwrap_or(text)
}

/// `value`, unless it is larger than records hold.
pub(super) fn within_bytes(value: Option<&Value>, max: usize) -> Option<&Value> {
    value.filter(|value| value.is_within(max))
}

/// The bytes of an event's or a request's id.
pub(super) fn id(text: &str) -> Result<[u8; 16], RecordError> {
    uuid_bytes(text).map_err(|_| RecordError::Malformed)
}
