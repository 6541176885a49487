//! Feeds the CloudWatch metrics of the `Strongroom` namespace with the outcome of each call.

use std::time::Duration;

use strongroom_audit::cloudtrail::is_denial;
use strongroom_aws::error::KmsException;
use strongroom_base::UnixMillis;
use strongroom_store::Table;

use crate::call::Call;
use crate::failure::Failure;
use crate::keys::regions;
use crate::storage::records::KeyState;
use crate::usage::series::{self, Origin};

/// Records a finished call. The latency of a denied call is omitted, because it could reveal
/// whether a hidden resource exists.
pub(super) fn note(call: &Call<'_>, failure: Option<&Failure>, duration: Duration) {
    if call.is_unauthenticated() {
        return;
    }
    let (measurements, time) = (&call.core.measurements, call.core.env.clock.now());
    let origin = Origin {
        account: call.caller.account,
        region: &call.region,
        is_in_use: &|| is_region_in_use(call),
    };
    if let Some(Failure::Refused(refusal)) = failure {
        if is_denial(refusal.exception.name()) {
            return series::note_denial(measurements, origin, call.op, time);
        }
        if refusal.exception == KmsException::KmsInvalidState.into() && call.op.audit.is_read_only()
        {
            note_pending_keys(call, time);
        }
    }
    series::note_latency(measurements, origin, call.op, time, duration);
}

/// Returns whether AWS has the Region, or the account has an alarm or a key in it.
fn is_region_in_use(call: &Call<'_>) -> bool {
    let scope = [call.caller.account.as_str(), call.region.as_str()].map(str::as_bytes);
    let has_any = |table| call.core.records.has_any(table, &scope).unwrap_or(true);
    regions::exists(&call.region) || has_any(Table::Alarms) || has_any(Table::Keys)
}

fn note_pending_keys(call: &Call<'_>, time: UnixMillis) {
    use KeyState::{PendingDeletion, PendingReplicaDeletion};
    call.with_touched_keys(|names| {
        for name in names {
            if let Ok(Some(key)) = call.core.records.key(name)
                && matches!(key.record.state, PendingDeletion | PendingReplicaDeletion)
            {
                series::note_pending_deletion_use(&call.core.measurements, name, time);
            }
        }
    });
}
