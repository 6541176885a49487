//! Data events: audit records of calls on S3 objects. A call is recorded only if a logging trail of
//! the bucket's owner or of the caller selects it.

use strongroom_audit::cloudtrail::{self, DataDetails, trail_id};
use strongroom_audit::record::TEXT_BYTES_MAX;
use strongroom_audit::{Outcome, Record, Resource, Value};
use strongroom_aws::s3::SIGNING_NAME;
use strongroom_base::id::uuid;
use strongroom_core::access::strictness;
use strongroom_core::audit::data_event::DataEvent;
use strongroom_core::audit::log::Durability;
use strongroom_core::call::identity::person_member;
use strongroom_core::call::{Source, audit_identity};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::Caller;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::storage::records::Strictness;
use strongroom_core::unsealed::Core;

use crate::name::TrailName;
use crate::queries::TrailQueries;

/// Maximum number of events that one call queues at a time. The log's queue is bounded and shared,
/// and DeleteObjects can have a thousand events.
const BATCH_MAX: usize = 32;

/// A call on the objects of a bucket.
pub struct ObjectCall<'c> {
    /// The operation's name in the API.
    pub operation: &'c str,
    /// Whether the operation changes nothing.
    pub read_only: bool,
    /// The caller, who may be anonymous.
    pub caller: &'c Caller,
    /// Where the request came from.
    pub source: &'c Source,
    /// The bucket.
    pub bucket: &'c Bucket,
    /// The object key; `None` for listings and DeleteObjects.
    pub key: Option<&'c str>,
    /// The `x-amz-request-id`.
    pub request_id: &'c str,
    /// Request parameters to record besides the bucket and key. They must not contain secrets.
    pub parameters: &'c [(&'c str, &'c str)],
}

/// Returns the event for `call` if a trail selects it.
pub fn select(core: &Core, call: &ObjectCall<'_>) -> Result<Option<DataEvent>, Failure> {
    let (owner, caller) = (call.bucket.record.account, call.caller.account);
    let owner_trails = core.records.data_trails(&owner)?;
    let caller_trails = core.records.data_trails(&caller)?;
    if owner_trails.is_empty() && caller_trails.is_empty() {
        return Ok(None);
    }
    let mut record = Box::new(call.record(core));
    let mut selecting = Vec::new();
    for event in cloudtrail::events(&record) {
        let trails = match event.recipient == owner {
            true => owner_trails.iter(),
            false => caller_trails.iter(),
        };
        let trails =
            trails.filter(|trail| trail.covers(event.region(), false) && trail.selects(&event));
        selecting.extend(trails.map(|trail| trail_id(&TrailName::of(trail).arn())));
    }
    if selecting.is_empty() {
        return Ok(None);
    }
    record.details = Some(call.details(&selecting));
    let durability = match strictness::of_accounts(core, [owner, caller]) {
        Strictness::Strict => Durability::Synced,
        Strictness::Usual => Durability::Written,
    };
    Ok(Some(DataEvent { record, durability }))
}

/// Appends `events` to the audit log. If this fails, the request must fail too.
pub async fn write_all(core: &Core, events: Vec<(DataEvent, Outcome)>) -> Result<(), Failure> {
    let mut events = events.into_iter();
    while !events.as_slice().is_empty() {
        let mut records = Vec::new();
        for (mut event, outcome) in events.by_ref().take(BATCH_MAX) {
            event.record.outcome = outcome;
            event.record.time = core.env.clock.now();
            records.push((event.record.encode()?, event.durability));
        }
        let appended = core.audit.append_batch(records).await;
        appended.map_err(|_| Failure::Internal(Cause::Audit))?;
    }
    Ok(())
}

impl ObjectCall<'_> {
    fn record(&self, core: &Core) -> Record {
        let parameters = self.recorded_parameters();
        let path = self.key.or_else(|| parameters.get("prefix")?.as_text());
        let bucket_arn = self.bucket.arn();
        let object_arn = format!("{bucket_arn}/{}", path.unwrap_or_default());
        Record {
            event_id: uuid(&*core.env.random),
            request_id: String::new(),
            time: core.env.clock.now(),
            service: SIGNING_NAME.to_owned(),
            operation: self.operation.to_owned(),
            region: self.bucket.record.region.clone(),
            account: self.caller.account,
            identity: audit_identity(self.caller),
            source_address: self.source.recorded_address(),
            user_agent: self.source.user_agent.clone(),
            tls: self.source.tls.clone(),
            resources: vec![
                Resource::new(truncate(&object_arn)),
                Resource::new(bucket_arn),
            ],
            parameters: Some(parameters),
            response: None,
            additional: person_member(self.caller).map(|member| Value::Object(vec![member])),
            details: Some(self.details(&[])),
            outcome: Outcome::Success,
            read_only: self.read_only,
        }
    }

    fn recorded_parameters(&self) -> Value {
        let all = std::iter::once(("bucketName", self.bucket.record.name.as_str()))
            .chain(self.key.map(|key| ("key", key)))
            .chain(self.parameters.iter().copied());
        Value::texts(all.map(|(name, value)| (name, truncate(value))))
    }

    fn details(&self, trails: &[Value]) -> Value {
        let details = DataDetails {
            bucket_owner: self.bucket.record.account,
            request_id: truncate(self.request_id),
            trails,
        };
        details.to_value()
    }
}

/// Shortens client input, so that an oversized value cannot keep a call out of the log.
pub fn truncate(text: &str) -> &str {
    let end = text.floor_char_boundary(TEXT_BYTES_MAX);
    text.get(..end).unwrap_or(text)
}
