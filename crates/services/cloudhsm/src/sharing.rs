//! The stored form of a backup's resource policy. Users and roles are stored by unique id, so a
//! backup never passes to a new user or role with the name of a deleted one.

use strongroom_core::failure::{Cause, Failure, Unreadable, skip_damage};
use strongroom_core::identity::{self, Bound};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_policy::{Grammar, Policy, Principal};
use strongroom_store::Expect;

use super::records::HsmBackupRecord;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;

/// Stands for a user or role that does not exist. Real unique ids have other prefixes.
const ABSENT_PRINCIPAL: &str = "ABSENTPRINCIPAL000000";

/// Sets the policy of a backup. Returns a user or role in it that does not exist, if there is one.
pub(super) fn attach(
    core: &Core,
    backup: &mut HsmBackupRecord,
    document: &str,
) -> Result<Option<String>, Failure> {
    let policy = parse(document)?;
    let (mut absent, mut failed) = (None, None);
    let bound = policy.map_principals(|member, value| {
        let Principal::Identity { .. } = Principal::parse(member, value)? else {
            return None;
        };
        match identity::bound(core, member, value, backup.region.partition()) {
            Ok(Bound::AsWritten) => return None,
            Ok(Bound::ById(_, id)) => return Some(id),
            Ok(Bound::Absent) => absent = Some(value.to_owned()),
            Err(failure) => failed = Some(failure),
        }
        Some(ABSENT_PRINCIPAL.to_owned())
    });
    if let Some(failure) = failed {
        return Err(failure);
    }
    backup.policy = Some(
        bound
            .map_err(|_| {
                Cause::Invariant("a backup's policy is invalid with the IDs of its principals")
            })?
            .to_pretty(),
    );
    backup.written_policy = Some(document.to_owned());
    Ok(absent)
}

/// Returns the policy of a backup as it was written, except that renamed principals have their
/// current ARN and deleted ones their unique id.
pub(super) fn document(core: &Core, backup: &HsmBackupRecord) -> Result<Option<String>, Failure> {
    let (Some(bound), Some(written)) = (&backup.policy, &backup.written_policy) else {
        return Ok(backup.policy.clone());
    };
    let current =
        identity::show(&core.records, &parse(bound)?, backup.region.partition())?.to_pretty();
    Ok(Some(match current == parse(written)?.to_pretty() {
        true => written.clone(),
        false => current,
    }))
}

/// Binds the policies that earlier versions stored with ARNs.
pub(crate) async fn migrate(core: &Core) -> Result<(), Failure> {
    for Stored {
        version,
        mut record,
    } in core.records.all_hsm_backups()?.records
    {
        let (Some(document), None) = (record.policy.clone(), &record.written_policy) else {
            continue;
        };
        let Some(absent) = skip_damage(attach(core, &mut record, &document))? else {
            continue;
        };
        if let Some(principal) = absent {
            tracing::warn!(
                backup = record.id,
                principal,
                "a backup's policy names a deleted principal"
            );
        }
        let changes = Changes::default().put_hsm_backup(Expect::At(version), &record);
        core.records.commit(changes).await?;
    }
    Ok(())
}

fn parse(document: &str) -> Result<Policy, Unreadable> {
    Policy::parse_stored(document, Grammar::Key).map_err(|_| Unreadable)
}
