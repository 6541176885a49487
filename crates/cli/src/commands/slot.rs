//! `strongroom slot`: the passphrases, shares and devices that unseal a server.

mod add;
mod custodian;
mod list;

use std::io::Write;
use std::path::{Path, PathBuf};

use strongroom_admin::custodians::NewCustodian;
use strongroom_admin::proof::to_hex;
use strongroom_admin::socket::{Refusal, StatusAnswer, request};
use strongroom_base::Secret;
use strongroom_core::unsealed::standbys;
use strongroom_key_process::proof::Subject;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::slot::{
    NAME_LENGTH_MAX, SlotChange, SlotInfo, SlotStatus, is_valid_name,
};
use strongroom_key_protocol::status::SealKind;

use super::unseal::{boxed, exchange_key};
use crate::config::secret_source::Source;
use crate::config::secret_source::hardware::Stored;
use crate::config::secret_source::slot_key::SlotKey;
use crate::operator::Server;
use crate::output::{self, Standard};
use crate::proof::Prover;
use crate::{BoxError, server, terminal};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Add a passphrase, a set of shares, a TPM or a PKCS#11 token that unseals the server
    Add(add::Arguments),
    /// Check that a slot unseals the server; in a cluster, run this on each node
    ///
    /// A passphrase or set of shares can replace another only after this test. Custodians run it one
    /// after another, each with their own share.
    Test {
        #[command(flatten)]
        server: Server,
        /// The slot
        #[arg(value_parser = parse_name)]
        name: String,
        /// Read this slot's passphrase, shares or PIN from a file (- for standard input) instead
        /// of prompting
        #[arg(long, value_name = "FILE", alias = "new-secret-file")]
        secret_file: Option<PathBuf>,
    },
    /// Record that you have decrypted your share, and accept the duties of its custodian
    ///
    /// Pipe the output of `age --decrypt` to this command. The share does not leave it.
    Acknowledge {
        #[command(flatten)]
        server: Server,
        /// Read the decrypted share from this file (- for standard input) instead of prompting
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
    },
    /// Remove a slot, so that its secret no longer unseals the server
    Remove(Removal),
    /// List the slots, also while the server is sealed
    List(list::Arguments),
}

#[derive(clap::Args)]
struct Removal {
    #[command(flatten)]
    server: Server,
    /// The slot
    #[arg(value_parser = parse_name)]
    name: String,
    /// Read a current passphrase or shares from this file (- for standard input) instead of
    /// prompting
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Remove it even if auto-unseal needs it, so that the next start stays sealed
    #[arg(long)]
    allow_sealed_start: bool,
    /// Remove it although a serving standby seals if its [seal] opens no other slot
    #[arg(long)]
    allow_sealed_standby: bool,
}

/// A failure after which the change may still take effect.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Uncertain(String);

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::Add(arguments) => add::run(arguments),
        Action::Test {
            server,
            name,
            secret_file,
        } => test(server, name, secret_file.as_deref()),
        Action::Acknowledge {
            server,
            secret_file,
        } => {
            open_server(server)?;
            custodian::acknowledge(server, secret_file.as_deref())
        }
        Action::Remove(removal) => remove(removal),
        Action::List(arguments) => list::run(arguments),
    }
}

pub(super) fn parse_name(name: &str) -> Result<String, String> {
    let name = name.trim();
    match is_valid_name(name) {
        true => Ok(name.to_owned()),
        false => Err(format!(
            "use 1 to {NAME_LENGTH_MAX} letters, digits, dots, hyphens and underscores, starting \
             with a letter or digit"
        )),
    }
}

pub(super) fn find<'s>(slots: &'s [SlotStatus], name: &str) -> Result<&'s SlotStatus, BoxError> {
    let slot = slots.iter().find(|slot| slot.info.name == name);
    slot.ok_or_else(|| Code::NoSuchSlot.to_string().into())
}

/// Obtains the secret of a hardware slot in this process, and asks for its PIN if it has one.
pub(super) fn ask_device(
    server: &Server,
    slot: &SlotInfo,
    file: Option<&Path>,
) -> Result<Secret<Vec<u8>>, BoxError> {
    server::forbid_dumps()?;
    let stored = Stored::of(slot)?;
    let hardware = server.unseal_sources()?.hardware;
    let pin = match (stored.needs_pin(), file) {
        (true, _) => Some(terminal::secret("PIN", file)?),
        (false, None) => None,
        (false, Some(_)) => {
            return Err(format!("slot {} has no PIN; omit --secret-file", slot.name).into());
        }
    };
    let secret = hardware.recover(&server.data()?, &stored, pin.as_ref())?;
    Ok(Secret::new(secret.expose().to_vec()))
}

fn test(server: &Server, name: &str, file: Option<&Path>) -> Result<(), BoxError> {
    let (status, slots) = open_server(server)?;
    let slot = find(&slots, name)?;
    let key = exchange_key(&status)?;
    let custodians = server.ask(request::ListSlots {})?.custodians;
    if custodians.iter().any(|custodian| custodian.slot == name) {
        return custodian::test(server, &key, slot, &custodians, file);
    }
    let open = |secrets: &[Secret<Vec<u8>>]| {
        let secrets: Result<_, _> = secrets.iter().map(|it| boxed(&key, it)).collect();
        let (name, secrets) = (name.to_owned(), secrets?);
        server
            .connect()?
            .try_ask(request::OpenSlot { name, secrets })
    };
    if !slot.info.kind.is_hardware() {
        let mut prover = Prover::ask(server, std::slice::from_ref(slot), file)?;
        prover.until_enough(|secrets| open(&secrets.current.0))??;
        if !slot.is_tested {
            apply(
                server,
                &mut prover,
                &SlotChange::MarkTested(name.to_owned()),
                &[],
            )?;
        }
    } else if file.is_some() || Stored::of(&slot.info)?.needs_pin() {
        open(&[ask_device(server, &slot.info, file)?])??;
    } else {
        // The server asks the device itself, with the user and sandbox that a start has.
        open(&[])??;
    }
    Ok(writeln!(Standard, "Slot {name} unseals the server.")?)
}

fn remove(removal: &Removal) -> Result<(), BoxError> {
    let (server, name) = (&removal.server, removal.name.as_str());
    let (status, slots) = open_server(server)?;
    let (slot, data) = (&find(&slots, name)?.info, server.data()?);
    let source = server.unseal_sources()?.secret;
    let custodians = server.ask(request::ListSlots {})?.custodians;
    refuse_if_needed(removal, &slots, slot, !custodians.is_empty())?;
    let mut prover = Prover::ask(server, &slots, removal.secret_file.as_deref())?;
    apply(
        server,
        &mut prover,
        &SlotChange::Remove(name.to_owned()),
        &[],
    )?;
    if let Some((key, _)) = SlotKey::split(&slot.hardware) {
        if key.exists(&data) {
            key.discard(&data);
        } else if status.node.is_some_and(|node| node.name != slot.node) {
            output::note(&format!(
                "strongroom: if the node that added the slot still has {}, delete that file there",
                key.file_name()
            ));
        }
    }
    let backups = match SlotKey::split(&slot.hardware) {
        Some(_) => "Without its key file, it opens no backup.",
        None => "It still opens earlier backups and copies of hsm.seal: replace them.",
    };
    writeln!(
        Standard,
        "Removed slot {name}. {backups}\n\
         If someone else knows its secret, run `{}` and retire the old epochs.",
        server.command("domain rotate")
    )?;
    let had_no_custodians = custodians.iter().all(|custodian| custodian.slot != name);
    if !custodians.is_empty() && had_no_custodians && SlotKey::split(&slot.hardware).is_none() {
        writeln!(
            Standard,
            "One person can still open those files, and with them parts of later backups. Rotate \
             and retire the domain key, and have the custodians open a new backup. Then destroy \
             the earlier backups, journal files and copies of hsm.seal, and every copy of this \
             slot's secret, including any file or credential that [seal] named. Before you \
             delete a credential, remove it from the unit with `systemctl edit strongroom`, or \
             the service does not start."
        )?;
    }
    if let Some(source) = source.filter(|_| removal.allow_sealed_start && !slot.kind.is_hardware())
    {
        let remedy = match source {
            _ if !custodians.is_empty() => "remove [seal]".to_owned(),
            Source::Kms(_) => format!("run `{}`", server.command("encrypt-secret")),
            Source::Credential(_) | Source::File(_) => "replace it".to_owned(),
        };
        writeln!(
            Standard,
            "[seal] takes its secret from {}. If that is the secret of {name}, {remedy} now, or \
             the next start stays sealed.",
            source.told()
        )?;
    }
    Ok(())
}

/// Fails if the auto-unseal of any node needs `removed`, or that of a serving standby may need it.
/// Each of the two risks has its own option, so that accepting one does not hide the other.
fn refuse_if_needed(
    removal: &Removal,
    slots: &[SlotStatus],
    removed: &SlotInfo,
    has_custodians: bool,
) -> Result<(), BoxError> {
    let (server, name) = (&removal.server, removed.name.as_str());
    let is_other_recovery = |slot: &SlotStatus| {
        slot.info.name != name && slot.is_tested && !slot.info.kind.is_hardware()
    };
    // The key process keeps the last tested passphrase or shares, and no option overrides that.
    if !slots.iter().any(is_other_recovery) {
        return Ok(());
    }
    // Shares that are stored together would defeat the purpose of their custodians.
    let remedy = match has_custodians && !removed.kind.is_hardware() {
        true => "remove [seal] from the configuration",
        false => "give [seal] the secret or device of another slot",
    };
    if !removal.allow_sealed_start {
        let request = request::ListSlotDependents {
            name: name.to_owned(),
        };
        let causes = server.ask(request)?.causes;
        if !causes.is_empty() {
            return Err(format!(
                "slot {name} was not removed, because the next start could stay sealed: {}\n  \
                 {remedy} first, which needs no restart unless it names a systemd credential, or \
                 pass --allow-sealed-start",
                causes.join("; ")
            )
            .into());
        }
    }
    // Another site has neither this machine's TPM nor a slot's key file.
    let is_local = removed.kind == SealKind::Tpm || SlotKey::split(&removed.hardware).is_some();
    if is_local || removal.allow_sealed_standby {
        return Ok(());
    }
    let listed = standbys::listed_in(&server.data()?)?;
    let serving = listed.iter().filter(|standby| standby.until.is_none());
    let names: Vec<_> = serving.map(|standby| standby.name.as_str()).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(format!(
        "slot {name} was not removed, because a standby seals at once if its [seal] opens only \
         this slot, which cannot be checked from here: {}\n  \
         {remedy} on each standby, and then pass --allow-sealed-standby",
        names.join(", ")
    )
    .into())
}

/// Returns the status and the slots, or fails before anybody types a secret.
fn open_server(server: &Server) -> Result<(StatusAnswer, Vec<SlotStatus>), BoxError> {
    let status = server.ask(request::Status {})?;
    match (status.state.as_str(), status.seal.as_deref()) {
        (_, Some("key-file")) => Err(Code::DevelopmentSeal.to_string().into()),
        ("open", _) => Ok((*status, server.slots()?)),
        ("sealed", _) => {
            let unseal = server.command("unseal");
            Err(format!("the server is sealed; run `{unseal}` first").into())
        }
        (state, _) => {
            let status = server.command("status");
            Err(format!("the server is {state}, not open; check `{status}`").into())
        }
    }
}

/// Returns the encrypted shares of a new slot.
fn apply(
    server: &Server,
    prover: &mut Prover,
    change: &SlotChange,
    custodians: &[NewCustodian],
) -> Result<Vec<String>, BoxError> {
    let outcome = prover.prove(server, Subject::Slots(change), |proof| {
        let change = to_hex(change);
        let outcome = server.connect()?.try_ask(request::ChangeSlots {
            change,
            proof,
            custodians: custodians.to_vec(),
        });
        Ok(outcome.unwrap_or_else(|error| {
            Err(Refusal::Uncertain(format!(
                "{error}; the change may have taken effect, so check `{}`",
                server.command("slot list")
            )))
        }))
    })?;
    match outcome {
        Ok(changed) => Ok(changed.shares),
        Err(Refusal::Uncertain(reason)) => Err(Uncertain(reason).into()),
        Err(refusal) => Err(refusal.into()),
    }
}
