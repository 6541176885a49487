//! The journal in a cluster's head. It names the records that the latest transactions changed, and
//! tells each HSM whether its own transaction was stored, however late it looks.

use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::control::Changes as HsmChanges;

use crate::records::{HostedHsmRecord, HsmHeadRecord, HsmJournalRecord, HsmOriginRecord};

/// The limits of the journal. An HSM that is further behind is compared with all records.
const TRANSACTIONS_MAX: usize = 64;
const IDS_MAX: usize = 1024;

/// Identifies a transaction. Its head alone does not: transactions that only add audit events can
/// have the same one.
pub(super) fn digest(changes: &HsmChanges) -> [u8; 32] {
    sha256(&[&changes.encode_without_details()])
}

/// Returns the ids that a transaction writes or deletes.
pub(super) fn ids(changes: &HsmChanges) -> impl Iterator<Item = u64> {
    let written = changes.records.0.iter().map(|record| record.id);
    written.chain(changes.deleted.0.iter().copied())
}

/// Returns the journal after `head` and a transaction of `hsm`. It forgets HSMs other than `hsms`.
pub(super) fn append(
    head: Option<&HsmHeadRecord>,
    (hsms, hsm): (&[HostedHsmRecord], &str),
    changes: &HsmChanges,
) -> HsmJournalRecord {
    let journal = head.and_then(|head| head.journal.clone());
    let mut journal = journal.unwrap_or_default();
    journal.changed.push(ids(changes).collect());
    while journal.changed.len() > TRANSACTIONS_MAX
        || journal.changed.iter().map(Vec::len).sum::<usize>() > IDS_MAX
    {
        journal.changed.remove(0);
    }
    let exists = |id: &str| hsms.iter().any(|entry| entry.id == id);
    (journal.origins).retain(|origin| origin.hsm != hsm && exists(&origin.hsm));
    journal.origins.push(HsmOriginRecord {
        hsm: hsm.to_owned(),
        digest: digest(changes),
    });
    journal
}

/// Returns whether the last stored transaction of `hsm` has this digest.
pub(super) fn is_stored(head: &HsmHeadRecord, hsm: &str, digest: &[u8; 32]) -> bool {
    let mut origins = head.journal.iter().flat_map(|journal| &journal.origins);
    origins.any(|origin| origin.hsm == hsm && origin.digest == *digest)
}

/// Returns the ids that changed after the transaction `sequence`, or `None` if the journal does not
/// reach back that far.
pub(super) fn changed_since(head: &HsmHeadRecord, sequence: u64) -> Option<Vec<u64>> {
    let count = usize::try_from(head.sequence.checked_sub(sequence)?).ok()?;
    let changed = head.journal.as_ref().map_or(&[][..], |it| &it.changed);
    let latest = changed.get(changed.len().checked_sub(count)?..)?;
    Some(latest.concat())
}

#[cfg(test)]
mod tests;
