//! Feeds the CloudWatch metrics of the `Strongroom` namespace with the outcome of each call.

use std::time::Duration;

use strongroom_aws::error::{CloudHsmException, Exception, KmsException, QueryException};
use strongroom_aws::s3;
use strongroom_base::UnixMillis;

use crate::call::Call;
use crate::failure::Failure;
use crate::storage::records::KeyState;
use crate::usage::series;

/// Records a finished call. The latency of a denied call is omitted, because it could reveal
/// whether a hidden resource exists.
pub(super) fn note(call: &Call<'_>, failure: Option<&Failure>, duration: Duration) {
    if call.is_nobodys() {
        return;
    }
    let (measurements, time) = (&call.kms.measurements, call.kms.env.clock.now());
    let home = (call.caller.account, &call.region);
    if let Some(Failure::Refused(refusal)) = failure {
        if is_denial(refusal.exception) {
            return call.with_touched_keys(|keys| {
                series::note_denial(measurements, home, call.op, keys, time);
            });
        }
        if refusal.exception == KmsException::KmsInvalidState.into() && call.op.audit.is_read_only()
        {
            note_pending_keys(call, time);
        }
    }
    series::note_latency(measurements, home, call.op, time, duration);
}

fn is_denial(exception: Exception) -> bool {
    matches!(
        exception,
        Exception::Kms(KmsException::AccessDenied)
            | Exception::Query(QueryException::AccessDenied)
            | Exception::CloudHsm(CloudHsmException::AccessDenied)
            | Exception::S3(s3::Code::AccessDenied)
    )
}

fn note_pending_keys(call: &Call<'_>, time: UnixMillis) {
    use KeyState::{PendingDeletion, PendingReplicaDeletion};
    call.with_touched_keys(|names| {
        for name in names {
            if let Ok(Some(key)) = call.kms.records.key(name)
                && matches!(key.record.state, PendingDeletion | PendingReplicaDeletion)
            {
                series::note_pending_deletion_use(&call.kms.measurements, name, time);
            }
        }
    });
}
