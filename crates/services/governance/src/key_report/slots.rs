//! The ways to unseal the server, their custodians, and which of them one person can use alone.
//!
//! They concern the whole server, and any tenant can give itself any permission. Only the accounts
//! that the operator lists in `status_accounts` therefore see them.

use strongroom_aws::time::iso8601;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::custodians::{CustodianRecord, CustodiansRecord};
use strongroom_key_protocol::command::GetStatus;
use strongroom_key_protocol::slot::SlotStatus;
use strongroom_key_protocol::status::SealKind;

use super::auto_unseal;
use super::findings::{CUSTODY_UNCONFIRMED, NO_SPLIT_KNOWLEDGE};
use super::model::{CustodianEntry, SlotEntry};
use super::page::Page;

const NOT_LISTED: &str = "Unseal slots are not checked for this account. An operator can add it to \
                          status_accounts in the [console] table.";

/// Adds all slots to `page`, if the caller may see them.
pub(super) async fn add(call: &Call<'_>, page: &mut Page<'_>) -> Result<(), Failure> {
    let core = &call.core;
    if !core.settings.status_accounts.contains(&call.caller.account) {
        // A development server has no slots to check.
        if core.settings.development.is_none() {
            page.summary.omissions.insert(NOT_LISTED.to_owned());
        }
        return Ok(());
    }
    if !page.may_list(call, "Unseal slots", "iam:GetCredentialReport", "*")? {
        return Ok(());
    }
    let name = CustodiansRecord::name();
    let (_, record) = core.records.read_replaceable::<CustodiansRecord>(&name)?;
    let record = record.unwrap_or_default();
    let slots = core.key_process.call(&GetStatus {}).await?.slots.0;
    let mut entries = Vec::from_iter(slots.iter().map(|slot| describe(slot, &record.custodians)));
    entries.extend(describe_removed(&record, &slots));
    entries.extend(auto_unseal::describe(core, page).await?);
    page.add_slots(&entries);
    Ok(())
}

fn describe(slot: &SlotStatus, all: &[CustodianRecord]) -> SlotEntry {
    let info = &slot.info;
    let own = all.iter().filter(|custodian| custodian.slot == info.name);
    let custodians = Vec::from_iter(own.map(|custodian| CustodianEntry {
        share: custodian.share,
        recipient: custodian.recipient.clone(),
        acknowledged: custodian.acknowledged.map(|time| iso8601(time.into())),
    }));
    let weakness = match info.kind {
        SealKind::Passphrase => Some("One person who knows this passphrase can unseal the server."),
        SealKind::KeyFile => Some("Whoever reads this key file can unseal the server."),
        SealKind::Tpm | SealKind::Pkcs11 => {
            Some("This device unseals the server by itself, or with one person's PIN.")
        }
        SealKind::Shares if custodians.is_empty() => {
            Some("No custodians are recorded, so one person may have seen all shares.")
        }
        SealKind::Shares => None,
    };
    let mut findings = Vec::from_iter(weakness.map(|text| NO_SPLIT_KNOWLEDGE.with(text)));
    if !slot.is_tested && !custodians.is_empty() {
        findings.push(CUSTODY_UNCONFIRMED.with("Its custodians have not completed `slot test`."));
    }
    let silent = custodians.iter().filter(|it| it.acknowledged.is_none());
    let silent = silent.map(|it| it.recipient.clone()).collect();
    findings.extend(CUSTODY_UNCONFIRMED.naming("Not acknowledged by", silent));
    SlotEntry {
        name: info.name.clone(),
        kind: info.kind.name(),
        threshold: (info.kind == SealKind::Shares).then_some(info.threshold),
        custodians,
        findings,
    }
}

/// Describes the removed slots with which one person can still open earlier backups.
fn describe_removed(record: &CustodiansRecord, slots: &[SlotStatus]) -> Vec<SlotEntry> {
    // After a failed removal, the slot is still there, and has its own finding.
    let remains = |name: &str| {
        slots.iter().any(|slot| slot.info.name == name)
            && !record.custodians.iter().any(|it| it.slot == name)
    };
    let gone = record.removed.iter().filter(|it| !remains(&it.slot));
    Vec::from_iter(gone.map(|removed| SlotEntry {
        name: format!("{} (removed)", removed.slot),
        kind: "removed",
        threshold: None,
        custodians: Vec::new(),
        findings: vec![NO_SPLIT_KNOWLEDGE.with(format!(
            "Its secret opens the backups, journal files and copies of hsm.seal from before its \
             removal at {}, and with one of those, parts of later backups too. Destroy those \
             files and every copy of the secret, and retire the domain key of that time. The \
             server cannot verify all that, so this finding stays.",
            iso8601(removed.time.into())
        ))],
    }))
}

#[cfg(test)]
mod tests;
