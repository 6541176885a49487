//! Handlers of DeleteSecret and RestoreSecret for Vault clients, which delete single versions. As
//! in Vault, deleting versions destroys nothing, even if none is left.

use std::collections::BTreeSet;

use strongroom_aws::secretsmanager::SecretIdType;
use strongroom_aws::shape::NoOutput;
use strongroom_aws::{boolean, integer, list, structure};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;

use super::change::{lock, save};
use super::deleted_versions::{cancel_deletion, current_number, delete, keep_one, rescue};
use super::deletion::{DAY, WINDOW_DAYS};
use super::draft::Draft;
use super::harms;
use super::records::secrets::{DeletionRecord, SecretRecord};
use super::retention::without_recovery;
use super::rules::{not_found, require_unreplicated, require_writable, targets};
use super::{runs, vault_settings, versions};

boolean!(Flag);
integer!(VersionNumber);
list!(VersionNumbers of VersionNumber, 1..=1000);

structure! {
    VersionsRequest {
        secret_id: SecretIdType = "SecretId", required;
        versions: VersionNumbers = "Versions";
        is_whole: Flag = "Whole";
    }
}

/// Deletes the whole secret, the listed versions, or by default the current one.
pub struct DeleteVersions;

impl Operation for DeleteVersions {
    type Input = VersionsRequest;
    type Output = NoOutput;

    fn targets(input: &VersionsRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (core, input) = (request.core(), request.input());
        let (_guard, request, secret) = lock(request).await?;
        require_unreplicated(core, &secret)?;
        let mut draft = Draft::of(&secret);
        let record = &mut draft.record;
        let now = core.env.clock.now().into();
        rescue(record);
        if input.is_whole == Some(Flag(true)) {
            keep_one(record);
            vault_settings::clear(record);
            runs::turn_off(record);
            record.deletion.get_or_insert(DeletionRecord {
                requested: now,
                due: core.later_time().plus(DAY * *WINDOW_DAYS.end()).into(),
            });
        } else if record.deletion.is_none() {
            let hidden = selected(record, input);
            delete(record, now, |number| hidden.contains(&number));
            if !hidden.is_empty() {
                // A test of the rotation function may hold a copy of one of these values.
                runs::end_test(record);
            }
            let versions = harms::listed(hidden.into_iter());
            request
                .call()
                .note_additional(harms::HIDDEN_VERSIONS, versions);
        }
        if draft.record != secret.record {
            save(&request, draft).await?;
        }
        Ok(NoOutput)
    }
}

/// Destroys the listed versions at once. If one is current, the secret has no value until the next
/// write.
pub struct DestroyVersions;

impl Operation for DestroyVersions {
    type Input = VersionsRequest;
    type Output = NoOutput;

    fn targets(input: &VersionsRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(_: &'i VersionsRequest, _: usize, keys: &mut Keys<'i>) {
        without_recovery(keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        require_unreplicated(request.core(), &secret)?;
        let destroyed = selected(&secret.record, request.input());
        if !destroyed.is_empty() {
            let numbers = harms::listed(destroyed.iter().copied());
            request
                .call()
                .note_additional(harms::DESTROYED_VERSIONS, numbers);
            let mut draft = Draft::of(&secret);
            rescue(&mut draft.record);
            // A test of the rotation function may hold a copy of one of these values.
            runs::end_test(&mut draft.record);
            versions::destroy(&mut draft.record, |_, version| {
                version
                    .number
                    .is_some_and(|number| destroyed.contains(&number))
            });
            if draft.record.deletion.is_some() {
                keep_one(&mut draft.record);
            }
            save(&request, draft).await?;
        }
        Ok(NoOutput)
    }
}

/// Undeletes the listed versions, and no other. Errors: ResourceNotFoundException if none exists.
pub struct RestoreVersions;

impl Operation for RestoreVersions {
    type Input = VersionsRequest;
    type Output = NoOutput;

    fn targets(input: &VersionsRequest) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_guard, request, secret) = lock(request).await?;
        let restored = selected(&secret.record, request.input());
        if restored.is_empty() {
            return Err(not_found("The secret has none of these versions."));
        }
        let mut draft = Draft::of(&secret);
        cancel_deletion(&mut draft.record);
        require_writable(&draft.record)?;
        let is_restored = |number: u32| restored.contains(&number);
        for version in &mut draft.record.versions {
            if version.number.is_some_and(is_restored) {
                version.deleted = None;
            }
        }
        if draft.record != secret.record {
            save(&request, draft).await?;
        }
        Ok(NoOutput)
    }
}

/// Returns the numbers of the existing versions that `input` selects.
fn selected(record: &SecretRecord, input: &VersionsRequest) -> BTreeSet<u32> {
    let Some(VersionNumbers(versions)) = &input.versions else {
        return current_number(record).into_iter().collect();
    };
    let listed: BTreeSet<u32> = versions
        .iter()
        .filter_map(|version| u32::try_from(version.0).ok())
        .collect();
    let numbers = record.versions.iter().filter_map(|version| version.number);
    numbers.filter(|number| listed.contains(number)).collect()
}
