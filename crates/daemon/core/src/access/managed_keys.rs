//! AWS managed keys: the keys behind `alias/aws/NAME`. Each is created when a request first names
//! it, and only in the caller's own account.

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_aws::text;
use strongroom_base::id::KeyId;
use strongroom_store::{Expect, StoreError};

use crate::access::authorize::Target;
use crate::access::resolve::{Naming, Reference};
use crate::audit::server_events;
use crate::audit::server_events::encoded;
use crate::call::Call;
use crate::failure::{Cause, Failure};
use crate::keys::life_cycle::creation;
use crate::keys::material;
use crate::nodes::Message;
use crate::restriction::{Activity, Restriction};
use crate::storage::key::Key;
use crate::storage::managed_keys::{self, PREFIX};
use crate::storage::records::{
    AliasRecord, KeyOrigin, KeyRecord, KeySpec, KeyState, KeyUsage, PolicyKind, RotationRecord,
};
use crate::storage::repository::AliasName;
use crate::storage_priority::Overdraft;
use crate::unsealed::Core;

/// KMS Developer Guide, "Rotate AWS KMS keys": AWS managed keys rotate every year.
const ROTATION_DAYS: u32 = 365;
/// The reply to [`Create`] if the key's material cannot be copied to the backup journal. An
/// ordinary reply is the index of a commit for the asking node to wait for. A node of an older
/// release takes this low value for a commit that it already has, and so does not wait.
const JOURNAL_REFUSED: u64 = 0;
/// As [`JOURNAL_REFUSED`], for a key that is refused because the account has used up its share of
/// the space in etcd.
const SHARE_REFUSED: u64 = 1;

/// Asks the leader to create the key behind an alias. The call that needs the key is not forwarded
/// to the leader, because only the node that received the call may know its caller.
#[derive(Encode, Decode)]
struct Create(#[n(0)] AliasName);

impl Message for Create {
    const KIND: &'static str = "create-managed-key";
    /// The leader's commit index after the creation, [`JOURNAL_REFUSED`] or [`SHARE_REFUSED`].
    type Reply = Option<u64>;
}

/// Registers the handler with which the leader creates keys for other nodes.
pub fn register(core: &Arc<Core>) {
    core.handle(|core, Create(alias)| async move {
        let _lead = core.lead()?;
        match create(&core, managed_keys::service(&alias.name)?, &alias).await {
            Err(failure) if failure.is_not_leader() => return None,
            Err(failure) if let Some(reply) = refusal_reply(&failure) => return Some(reply),
            Ok(()) => {}
            Err(Failure::Conflict) => core.nodes()?.settle().await,
            Err(failure) => tracing::warn!(%failure, "an AWS managed key was not created"),
        }
        Some(core.nodes()?.index())
    });
}

/// Creates the missing AWS managed keys that `targets` name by alias. Call it before authorization.
pub async fn ensure(call: &Call<'_>, targets: &[Target<'_>]) -> Result<(), Failure> {
    for target in targets {
        let Some((name, alias)) = named_by(call, target) else {
            continue;
        };
        if call.core.records.alias(&alias)?.is_some() {
            continue;
        }
        // Boxed, so that this rare path does not enlarge the future of every call.
        match Box::pin(create_anywhere(call.core, name, &alias)).await {
            // After a conflict, a concurrent call has already created the key.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(other) => return Err(other),
        }
    }
    Ok(())
}

/// Returns the reply to [`Create`] that stands for `failure`, or `None` if that failure has no
/// reply of its own.
fn refusal_reply(failure: &Failure) -> Option<u64> {
    match failure {
        Failure::Internal(Cause::Restricted(Restriction::JournalRequired)) => Some(JOURNAL_REFUSED),
        Failure::Internal(Cause::SpaceShare) => Some(SHARE_REFUSED),
        _ => None,
    }
}

fn named_by(call: &Call<'_>, target: &Target<'_>) -> Option<(&'static str, AliasName)> {
    let reference = match *target {
        Target::Key {
            reference,
            naming: Naming::KeyOrAlias,
        } => reference,
        Target::Ciphertext {
            reference: Some(reference),
            ..
        } => reference,
        _ => return None,
    };
    let is_alias = match reference.starts_with("arn:") {
        true => reference.contains(PREFIX),
        false => reference.starts_with(PREFIX),
    };
    if !is_alias {
        return None;
    }
    let parsed = Reference::parse(reference, Naming::KeyOrAlias, &call.caller, &call.region);
    let Ok(Reference::Alias(alias)) = parsed else {
        return None;
    };
    let service = managed_keys::service(&alias.name)?;
    (alias.account == call.caller.account).then_some((service, alias))
}

async fn create_anywhere(core: &Core, name: &str, alias: &AliasName) -> Result<(), Failure> {
    let Some(nodes) = core.nodes() else {
        return create(core, name, alias).await;
    };
    // If the leader does not answer, it is unknown whether the key was created. The client's own
    // call has not run yet, though, and is safe to retry. It therefore fails with
    // `StoreError::Busy`, and not with an error that says that its outcome is unknown.
    let index = nodes.ask_leader(&Create(alias.clone())).await;
    if matches!(index, Ok(JOURNAL_REFUSED)) {
        core.records.check(Activity::AddMaterial)?;
        return Err(Restriction::JournalRequired.into());
    }
    let is_refused = matches!(index, Ok(SHARE_REFUSED));
    nodes.catch_up(index.unwrap_or(0)).await;
    match core.records.alias(alias)? {
        Some(_) => Ok(()),
        None if is_refused => Err(Cause::SpaceShare.into()),
        None => {
            // The leader may have been forbidden to add key material. This node then usually has
            // the same restriction, and can report it as the cause.
            core.records.check(Activity::AddMaterial)?;
            Err(StoreError::Busy.into())
        }
    }
}

/// Creates the key and its alias. The commit conflicts if the alias exists, so concurrent calls
/// cannot create two keys for it.
async fn create(core: &Core, name: &str, alias: &AliasName) -> Result<(), Failure> {
    let _making = core.making_token();
    let mut record = blank_record(core, name, alias);
    let made = material::generate(core, &record).await?;
    record.materials.push(made);
    let alias_record = AliasRecord {
        name: alias.name.clone(),
        target: record.id.clone(),
        created: record.created,
        updated: record.created,
    };
    let key = Key::new(record, 1);
    let event = server_events::of_key(&core.env, "CreateKey", &key);
    let changes = creation(&key.record, None)
        .put_alias(alias, Expect::Absent, &alias_record)
        .put_key_alias(&key.name, &alias.name)
        .put_outbox(&event.event_id, &encoded(&event)?);
    let changes = core
        .records
        .charge(alias.account, changes, Overdraft::Refused)?;
    core.records.commit(changes).await?;
    tracing::info!(key = %key.arn, alias = alias.name, "AWS managed key created");
    Ok(())
}

fn blank_record(core: &Core, name: &str, alias: &AliasName) -> KeyRecord {
    let now = core.env.clock.now();
    let year = Duration::from_secs(u64::from(ROTATION_DAYS) * 24 * 60 * 60);
    KeyRecord {
        account: alias.account,
        region: alias.region.clone(),
        id: KeyId::generate(&*core.env.random),
        created: now.into(),
        description: text::managed_key_description(name),
        state: KeyState::Enabled,
        deletion: None,
        tags: Vec::new(),
        policy: PolicyKind::AwsManaged,
        materials: Vec::new(),
        spec: KeySpec::SymmetricDefault,
        usage: KeyUsage::EncryptDecrypt,
        origin: KeyOrigin::AwsKms,
        managed_for: Some(name.to_owned()),
        rotation: Some(RotationRecord {
            period_days: ROTATION_DAYS,
            next: now.plus(year).into(),
        }),
        multi_region: None,
        pending_window_days: None,
        on_demand_rotations: 0,
        certificate_authority: None,
        loss_confirmed: None,
        key_store: None,
    }
}

#[cfg(test)]
mod tests;
