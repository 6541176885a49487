//! The commands that a custodian runs alone, with only their own share.

use std::io::Write;
use std::path::Path;

use strongroom_admin::custodians::{ListedCustodian, STATEMENT, ShareKey};
use strongroom_admin::proof::from_hex;
use strongroom_admin::socket::request;
use strongroom_base::Secret;
use strongroom_key_protocol::slot::{Challenge, SlotStatus};

use crate::commands::unseal::boxed;
use crate::operator::{Server, unexpected};
use crate::output::Standard;
use crate::unseal_secret::Kind;
use crate::{BoxError, server, terminal};

/// Signs the custodian's statement with their share, which does not leave this process.
pub(super) fn acknowledge(server: &Server, file: Option<&Path>) -> Result<(), BoxError> {
    let shares = read_shares(file)?;
    let [share] = shares.as_slice() else {
        return Err("give only your own share: each custodian acknowledges alone".into());
    };
    let key = ShareKey::of(share);
    let verifier = key.verifier();
    let custodians = server.ask(request::ListSlots {})?.custodians;
    let Some(custodian) = custodians.iter().find(|it| it.verifier == verifier) else {
        return Err(format!(
            "this share has no custodian here: it was printed, its slot was removed, or it belongs \
             to another server; `{}` shows the custodians",
            server.command("slot list")
        )
        .into());
    };
    server.ask(request::AcknowledgeShare {
        verifier,
        signature: key.acknowledge(custodian.acknowledgments),
    })?;
    Ok(writeln!(
        Standard,
        "Share {} of slot {} is valid. Recorded for {}:\n{STATEMENT}",
        custodian.share, custodian.slot, custodian.recipient
    )?)
}

/// Gives shares to this node's key process, which has `key` and keeps them until enough have opened
/// `slot`.
pub(super) fn test(
    server: &Server,
    key: &[u8; 32],
    slot: &SlotStatus,
    custodians: &[ListedCustodian],
    file: Option<&Path>,
) -> Result<(), BoxError> {
    let (name, mut is_tested) = (&slot.info.name, slot.is_tested);
    let mut is_opened = false;
    for share in read_shares(file)? {
        let verifier = ShareKey::of(&share).verifier();
        let holder = custodians.iter().find(|it| it.verifier == verifier);
        if let Some(other) = holder.filter(|it| it.slot != *name) {
            return Err(format!(
                "this share belongs to slot {}; keep it, and decrypt your file of slot {name} instead",
                other.slot
            )
            .into());
        }
        let progress = server.ask(request::SubmitShare {
            name: name.clone(),
            sealed: boxed(key, &share)?,
        })?;
        let (number, given, needed) = (progress.share, progress.given, progress.needed);
        let verdict = match progress.outcome.as_str() {
            "share-known" => "was already submitted",
            _ => "accepted",
        };
        writeln!(Standard, "Share {number} {verdict}: {given} of {needed}.")?;
        if !is_tested {
            is_tested = finish_test(server, name, &share)?;
        }
        is_opened = progress.outcome == "opened";
        if is_opened {
            writeln!(Standard, "Slot {name} unseals the server.")?;
            break;
        }
    }
    match (slot.is_tested, is_tested) {
        (true, _) if is_opened => Ok(()),
        (true, _) => Ok(writeln!(
            Standard,
            "The test is not complete: another custodian must run this command."
        )?),
        (false, true) => Ok(writeln!(Standard, "Slot {name} now counts as tested.")?),
        (false, false) => Ok(writeln!(
            Standard,
            "Slot {name} is not tested yet: another custodian must run this command."
        )?),
    }
}

/// Gives `share` to the leader too, which alone changes the seal. Returns whether the slot is tested.
fn finish_test(server: &Server, name: &str, share: &Secret<Vec<u8>>) -> Result<bool, BoxError> {
    let challenge = server.ask(request::NewChallenge {})?.challenge;
    let challenge: Challenge = from_hex(&challenge).ok_or_else(unexpected)?;
    let request = request::FinishSlotTest {
        name: name.to_owned(),
        sealed: boxed(&challenge.exchange_key, share)?,
    };
    Ok(server.ask(request)?.is_tested)
}

fn read_shares(file: Option<&Path>) -> Result<Vec<Secret<Vec<u8>>>, BoxError> {
    server::forbid_dumps()?;
    let text = terminal::unseal_secret(Kind::Shares, file)?;
    Kind::Shares.parts(text.expose(), file)
}
