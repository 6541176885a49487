//! Records who holds the shares of a slot, and their acknowledgments.
//!
//! A share derives a signing key, and the store has only its public half. A custodian can therefore
//! prove that they have decrypted their share, although it never leaves their command.

use serde::{Deserialize, Serialize};
use strongroom_audit::{Record, Value};
use strongroom_base::{Secret, hex};
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::custodians::{
    CustodianRecord, CustodiansRecord, RemovedSlotRecord,
};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf;
use strongroom_crypto::signature::{Ed25519KeyPair, Input, Scheme, verify};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::slot::{SlotInfo, SlotStatus};
use strongroom_store::StoreVersion;

use crate::refusal::Refusal;

/// What a custodian signs. It is part of the audit record.
pub const STATEMENT: &str = "I have decrypted this share, and accept the duties of its custodian.";
/// The longest description of a recipient, in bytes.
pub const RECIPIENT_BYTES_MAX: usize = 128;
/// The length of an Ed25519 SubjectPublicKeyInfo (RFC 8410 §4).
const VERIFIER_BYTES: usize = 44;
/// The most removed slots on record. The newest one also stands for the backups of all before it.
const REMOVED_SLOTS_MAX: usize = 16;

/// The custodian of a share of a new slot.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewCustodian {
    /// The age recipient, abbreviated to [`RECIPIENT_BYTES_MAX`].
    pub recipient: String,
    /// The result of [`ShareKey::verifier`].
    pub verifier: Vec<u8>,
}

/// The custodian of a share of an existing slot.
#[derive(Serialize, Deserialize)]
pub struct ListedCustodian {
    /// The name of the slot.
    pub slot: String,
    /// The number of the share.
    pub share: u8,
    /// The age recipient.
    pub recipient: String,
    /// The result of [`ShareKey::verifier`].
    pub verifier: Vec<u8>,
    /// The number of acknowledgments so far.
    pub acknowledgments: u64,
    /// The time of the last one, in milliseconds since the epoch.
    pub acknowledged: Option<i64>,
}

/// The signing key that a share derives.
pub struct ShareKey(Ed25519KeyPair);

impl ShareKey {
    /// Derives the key. The digest of `share`, which the seal shows to everyone, does not give it.
    pub fn of(share: &Secret<Vec<u8>>) -> Self {
        let input = HmacSha256::new(share.expose());
        let seed: Secret<[u8; 32]> = kdf::derive_key(&input, b"strongroom custodian v1", &[]);
        Self(Ed25519KeyPair::from_seed(seed.expose()))
    }

    /// Returns the public half, as a SubjectPublicKeyInfo.
    pub fn verifier(&self) -> Vec<u8> {
        self.0.public_spki()
    }

    /// Signs the acknowledgment that follows `earlier` ones, and returns it in hexadecimal.
    pub fn acknowledge(&self, earlier: u64) -> String {
        hex::encode(&self.0.sign(&message(earlier)))
    }
}

/// Lists the custodians of `slots`. An unreadable record lists none, because it must not keep
/// operators from their slots; the condition `record_damaged` reports it.
pub(super) fn list(core: &Core, slots: &[SlotStatus]) -> Vec<ListedCustodian> {
    let stored = core
        .records
        .read::<CustodiansRecord>(&CustodiansRecord::name());
    let stored = stored.inspect_err(|failure| tracing::debug!(%failure, "cannot read custodians"));
    let all = stored.ok().flatten().into_iter();
    let current = all
        .flat_map(|it| it.record.custodians)
        .filter(|it| is_of(slots, it));
    let describe = |custodian: CustodianRecord| ListedCustodian {
        slot: custodian.slot,
        share: custodian.share,
        recipient: custodian.recipient,
        verifier: custodian.verifier,
        acknowledgments: custodian.acknowledgments,
        acknowledged: custodian.acknowledged.map(|time| time.0),
    };
    current.map(describe).collect()
}

/// Returns whether `slot` has custodians, whose test is not recorded.
pub(super) fn awaits_test(custodians: &[ListedCustodian], slot: &SlotStatus) -> bool {
    !slot.is_tested && custodians.iter().any(|it| it.slot == slot.info.name)
}

/// Returns what is missing from a slot that [awaits its test](awaits_test), and the remedy.
pub(super) fn describe_missing_test(slot: &SlotStatus) -> (String, String) {
    let (name, threshold) = (&slot.info.name, slot.info.threshold);
    // Unsealing opens a slot, but does not change the seal, which records the test.
    let (state, who) = match slot.is_opened {
        true => (
            "have opened it, but no test is recorded",
            "a custodian".to_owned(),
        ),
        false => (
            "have never opened it in a test",
            format!("{threshold} custodians each"),
        ),
    };
    (
        format!("the shares of slot {name} {state}"),
        format!("have {who} pipe their decrypted share to `strongroom slot test {name}`"),
    )
}

/// Refuses to remove the slot `name` while a later one awaits the test of its custodians.
pub(super) fn check_removal(core: &Core, slots: &[SlotStatus], name: &str) -> Result<(), Refusal> {
    let custodians = list(core, slots);
    let mut from_removed = slots.iter().skip_while(|slot| slot.info.name != name);
    // A failed ceremony is undone by removing its slot.
    if from_removed
        .next()
        .is_none_or(|removed| awaits_test(&custodians, removed))
    {
        return Ok(());
    }
    match from_removed.find(|slot| awaits_test(&custodians, slot)) {
        None => Ok(()),
        Some(new) => {
            let (cause, remedy) = describe_missing_test(new);
            Err(Refusal::Refused(format!(
                "slot {name} was not removed, because {cause}\n  {remedy}, or remove slot {} first",
                new.info.name
            )))
        }
    }
}

/// Checks the custodians of the new `slot`, if it has any.
pub(super) fn check_new(core: &Core, slot: &SlotInfo, new: &[NewCustodian]) -> Result<(), Refusal> {
    if new.is_empty() {
        return Ok(());
    }
    // Recipients reach terminals and reports.
    let is_valid = |custodian: &NewCustodian| {
        let text = &custodian.recipient;
        (1..=RECIPIENT_BYTES_MAX).contains(&text.len())
            && custodian.verifier.len() == VERIFIER_BYTES
            && text.bytes().all(|byte| byte.is_ascii_graphic())
            && new.iter().filter(|other| other.recipient == *text).count() == 1
    };
    if new.len() != usize::from(slot.shares) || !new.iter().all(is_valid) {
        return Err(Code::Malformed.into());
    }
    // An older program would remove the former slots before the shares are tested.
    if core.records.version().map_err(Refusal::failed)? < StoreVersion::V5 {
        return Err(Refusal::because(
            "--share-to needs a finalized upgrade; run `strongroom upgrade finalize` first",
        ));
    }
    Ok(())
}

/// Stores the custodians of the slot `name`, which is about to join `slots`, and drops those of
/// slots that no longer exist.
pub(super) async fn assign(
    core: &Core,
    slots: &[SlotStatus],
    name: &str,
    new: &[NewCustodian],
) -> Result<(), Failure> {
    let key = CustodiansRecord::name();
    let (expect, before) = core.records.read_replaceable::<CustodiansRecord>(&key)?;
    let before = before.unwrap_or_default();
    let mut record = before.clone();
    record
        .custodians
        .retain(|custodian| is_of(slots, custodian));
    let mut changes = Changes::default();
    for (custodian, share) in new.iter().zip(1..=u8::MAX) {
        let custodian = CustodianRecord {
            slot: name.to_owned(),
            share,
            recipient: custodian.recipient.clone(),
            verifier: custodian.verifier.clone(),
            acknowledgments: 0,
            acknowledged: None,
        };
        changes = audit(core, changes, "AssignShare", &custodian, None)?;
        record.custodians.push(custodian);
    }
    if record == before {
        return Ok(());
    }
    core.records.commit(changes.put(key, expect, &record)).await
}

/// Records that the slot `name` is about to leave `slots`, if it has no custodians and another slot
/// has. Earlier backups then open without the custodians, which the key report must keep showing.
pub(super) async fn record_removal(
    core: &Core,
    slots: &[SlotStatus],
    name: &str,
) -> Result<(), Failure> {
    let current = list(core, slots);
    if current.is_empty() || current.iter().any(|custodian| custodian.slot == name) {
        return Ok(());
    }
    let key = CustodiansRecord::name();
    let (expect, record) = core.records.read_replaceable::<CustodiansRecord>(&key)?;
    let mut record = record.unwrap_or_default();
    record.removed.retain(|removed| removed.slot != name);
    if record.removed.len() >= REMOVED_SLOTS_MAX {
        record.removed.remove(0);
    }
    record.removed.push(RemovedSlotRecord {
        slot: name.to_owned(),
        time: core.env.clock.now().into(),
    });
    let changes = Changes::default().put(key, expect, &record);
    core.records.commit(changes).await
}

/// Records the acknowledgment `signature` of the custodian whose share derives `verifier`.
pub(super) async fn acknowledge(
    core: &Core,
    slots: &[SlotStatus],
    verifier: &[u8],
    signature: &str,
) -> Result<(), Refusal> {
    let key = CustodiansRecord::name();
    let stored = core.records.read_replaceable::<CustodiansRecord>(&key);
    let (expect, record) = stored.map_err(Refusal::failed)?;
    let mut record = record.unwrap_or_default();
    let signature = hex::decode(signature).ok_or(Code::Malformed)?;
    let is_signer = |custodian: &CustodianRecord| {
        let signed = message(custodian.acknowledgments);
        custodian.verifier == verifier
            && is_of(slots, custodian)
            && verify(
                Scheme::Ed25519,
                verifier,
                Input::Message(&signed),
                &signature,
            )
            .is_ok()
    };
    let Some(custodian) = record.custodians.iter_mut().find(|it| is_signer(it)) else {
        return Err(Refusal::because(
            "the acknowledgment was not made with a current share, or was already recorded; check \
             `strongroom slot list`",
        ));
    };
    custodian.acknowledgments = custodian.acknowledgments.saturating_add(1);
    custodian.acknowledged = Some(core.env.clock.now().into());
    let (changes, statement) = (Changes::default(), Some(STATEMENT));
    let changes = audit(core, changes, "AcknowledgeShare", custodian, statement);
    let changes = changes.map_err(Refusal::failed)?.put(key, expect, &record);
    core.records.commit(changes).await.map_err(Refusal::failed)
}

fn is_of(slots: &[SlotStatus], custodian: &CustodianRecord) -> bool {
    slots.iter().any(|slot| slot.info.name == custodian.slot)
}

fn message(earlier: u64) -> Vec<u8> {
    [STATEMENT.as_bytes(), &earlier.to_be_bytes()].concat()
}

fn audit(
    core: &Core,
    changes: Changes,
    operation: &str,
    custodian: &CustodianRecord,
    statement: Option<&str>,
) -> Result<Changes, Failure> {
    let share = custodian.share.to_string();
    let details = [
        ("slot", custodian.slot.as_str()),
        ("share", &share),
        ("recipient", &custodian.recipient),
    ];
    let statement = statement.map(|text| ("statement", text));
    let record = Record {
        details: Some(Value::texts(details.into_iter().chain(statement))),
        ..of_server(&core.env, operation)?
    };
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}

#[cfg(test)]
mod tests;
