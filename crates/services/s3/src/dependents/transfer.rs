//! Has a gateway move the objects of a bucket to another key, for as long as the caller asks.

use std::time::Duration;

use strongroom_aws::error::KmsException;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::moving::{MoveEnd, MoveTask};
use strongroom_base::hex;
use strongroom_core::access::authorize::{Requester, ResourceRef, Verdict, denied_in_bucket};
use strongroom_core::call::Call;
use strongroom_core::dependents::moving::{Move, Progress};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::policies_of;
use strongroom_core::request::settled;
use strongroom_core::storage::buckets::Bucket;

use super::{bucket_of, may_have_objects, versions};
use crate::admission::to_gateway_bucket;
use crate::counts::{self, Mover, TooMany};

/// A step looks this often for a gateway and then for the end of the move, with [`WAIT`] between.
const WAITS_MAX: u32 = 100;
const WAIT: Duration = Duration::from_millis(20);
/// The results name objects and count them, as a listing would.
const LIST: &str = "s3:ListBucketVersions";

const NO_GATEWAY: &str = "No S3 gateway can move the objects. Start the gateway, upgrade it if it \
    has version 0.7.0 or earlier, and stop any that uses another store. Then repeat the command.";
const TOO_MANY: &str = "The account is moving too many buckets at once. Try again later.";

/// Begins or continues the move, and returns its progress.
pub(super) async fn transfer(work: Move<'_>) -> Result<Progress, Failure> {
    let (call, core) = (work.call, work.call.core);
    let Some(bucket) = bucket_of(work)? else {
        return Ok(Progress::finished(0));
    };
    // A bucket is also listed if only its policy names the key.
    if !may_have_objects(core, &bucket.record, work.source)? {
        return Ok(Progress::finished(0));
    }
    settled(&core.records, || require_listing(call, &bucket)).await?;
    let mover = Mover {
        caller: call.caller.clone(),
        source: call.source.clone(),
    };
    let task = MoveTask {
        id: hex::encode(&core.env.id::<16>()),
        bucket: to_gateway_bucket(&bucket),
        source: work.source.arn.clone(),
        destination: work.destination.arn.clone(),
    };
    if work.is_rehearsal {
        versions::rehearse(core, &task, &mover, &bucket).await?;
    }
    // A new leader learns of the gateways within a second.
    let mut waits = 0..WAITS_MAX;
    while !counts::has_gateway(core) {
        if waits.next().is_none() {
            return Err(refuse_with(Code::InvalidRequest, NO_GATEWAY));
        }
        tokio::time::sleep(WAIT).await;
    }
    if work.is_rehearsal {
        return Ok(Progress::finished(0));
    }
    let caller = &call.caller;
    let credentials = format!("{} {}", caller.user_id, caller.access_key_id);
    let now = core.env.clock.monotonic();
    let id = counts::with_moves(core, |moves| moves.renew(now, task, (credentials, mover)));
    let id = id.map_err(|TooMany| refuse_with(KmsException::Throttling, TOO_MANY))?;
    while !counts::with_moves(core, |moves| moves.has_ended(&id)) && waits.next().is_some() {
        tokio::time::sleep(WAIT).await;
    }
    let (moved, end) = counts::with_moves(core, |moves| moves.collect(&id));
    let is_finished = end.is_some();
    match end.as_ref().and_then(describe_failures) {
        Some(text) => Err(refuse_with(Code::InvalidRequest, text)),
        None => Ok(Progress { moved, is_finished }),
    }
}

fn require_listing(call: &Call<'_>, bucket: &Bucket) -> Result<(), Failure> {
    let caller = call.caller.now(&call.core.records)?;
    let requester = Requester {
        core: call.core,
        region: &bucket.record.region,
        source: &call.source,
        policies: policies_of(&call.core.records, &caller)?,
        caller,
        shown: &[],
        stated: None,
    };
    let arn = bucket.arn();
    let resource_ref = ResourceRef::InBucket(&arn, bucket);
    match requester.decide(LIST, &resource_ref, &|_| {})? {
        Verdict::Allowed => Ok(()),
        Verdict::Denied(denied) => Err(denied_in_bucket(&requester, LIST, &resource_ref, &denied)),
    }
}

fn describe_failures(end: &MoveEnd) -> Option<String> {
    let failures = end
        .first_failure
        .iter()
        .map(|(key, cause)| match end.failed {
            1 => format!("1 object version could not be moved, of {key:?}: {cause}"),
            number => {
                format!("{number} object versions could not be moved, first {key:?}: {cause}")
            }
        });
    let interruption = end.interruption.iter();
    let interruption = interruption.map(|cause| format!("The bucket could not be listed: {cause}"));
    let sentences = failures.chain(interruption);
    let sentences = Vec::from_iter(sentences.map(|it| format!("{}.", it.trim_end_matches('.'))));
    (!sentences.is_empty()).then(|| sentences.join(" "))
}
