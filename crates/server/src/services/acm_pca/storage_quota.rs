//! Limits the space that an account's certificates take in the store. The leader adds up what is
//! issued, and counts the stored records after a takeover and every hour.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_aws::error::CertificateException;
use strongroom_base::Instant;
use strongroom_base::id::AccountId;
use strongroom_store::Cursor;

use super::authority::Authority;
use super::queries::Keyed;
use super::records::{CertificateRecord, RevocationRecord};
use crate::failure::{Failure, refuse_with};
use crate::kms::Kms;
use crate::storage::records::Stored;
use crate::storage::scan;
use crate::threads::sharded::locked;
use crate::usage::quotas;

/// The size of a record and its name, besides a certificate in it.
const RECORD_BYTES: usize = 200;
const COUNT_INTERVAL: Duration = Duration::from_secs(60 * 60);

#[derive(Default)]
struct Usage {
    bytes: HashMap<AccountId, usize>,
    /// The leader's term and the time of the last count.
    counted: Option<(u64, Instant)>,
}

/// Accounts for a new record that holds `bytes`. Errors: LimitExceededException.
pub(super) fn take(kms: &Kms, account: AccountId, bytes: usize) -> Result<(), Failure> {
    let mebibytes = quotas::certificate_mib(kms.quotas().as_deref());
    let usage = kms.extensions.get::<Mutex<Usage>>();
    let mut usage = locked(&usage);
    let used = usage.bytes.entry(account).or_default();
    let wanted = *used + RECORD_BYTES + bytes;
    if wanted > mebibytes.saturating_mul(1 << 20) {
        let message = format!(
            "The certificates of this account take {mebibytes} MiB, its quota. They are deleted 30 \
             days after they expire, or with their CA. An operator can raise certificate_mib."
        );
        return Err(refuse_with(CertificateException::LimitExceeded, message));
    }
    *used = wanted;
    Ok(())
}

/// On the leader, counts the records of `authorities` if that is due.
pub(super) async fn count_if_due(kms: &Kms, authorities: &[Authority]) -> Result<(), Failure> {
    let usage = kms.extensions.get::<Mutex<Usage>>();
    let term = kms.nodes().map_or(0, |nodes| nodes.term());
    let now = kms.env.clock.monotonic();
    let is_recent = |(counted_term, at)| counted_term == term && now.since(at) < COUNT_INTERVAL;
    if kms.lead().is_none() || locked(&usage).counted.is_some_and(is_recent) {
        return Ok(());
    }
    let before = locked(&usage).bytes.clone();
    let mut counted = HashMap::<AccountId, usize>::new();
    for Stored { record, .. } in authorities {
        let id = record.name.id.as_str();
        let certificates = size(kms, id, |it: &CertificateRecord| it.der.len()).await?;
        let revocations = size(kms, id, |_: &RevocationRecord| 0).await?;
        *counted.entry(record.name.account).or_default() += certificates + revocations;
    }
    let mut usage = locked(&usage);
    // The scan may have missed what was issued meanwhile.
    for (account, bytes) in &usage.bytes {
        let earlier = before.get(account).copied().unwrap_or_default();
        *counted.entry(*account).or_default() += bytes.saturating_sub(earlier);
    }
    (usage.bytes, usage.counted) = (counted, Some((term, now)));
    Ok(())
}

async fn size<R: Keyed>(
    kms: &Kms,
    authority: &str,
    content_bytes: fn(&R) -> usize,
) -> Result<usize, Failure> {
    let mut bytes = 0;
    let read = |after: Option<&Cursor>, limit| {
        kms.records
            .list_keyed::<R>(&[authority.as_bytes()], after, limit)
    };
    let add = |stored: Stored<R>| {
        bytes += RECORD_BYTES + content_bytes(&stored.record);
        ControlFlow::Continue(())
    };
    scan::each(None, read, add).await?;
    Ok(bytes)
}
