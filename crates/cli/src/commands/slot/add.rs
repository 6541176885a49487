//! `strongroom slot add`: prepares the secret of a new slot, and has the key process add it.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::ArgGroup;
use strongroom_admin::socket::request;
use strongroom_base::{Env, Secret, hex};
use strongroom_commands::Masking;
use strongroom_crypto::exchange::Recipient;
use strongroom_key_process::keys::seal::generate_shares;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::PURPOSE_SHARE;
use strongroom_key_protocol::slot::{SLOTS_MAX, SlotChange, SlotInfo, SlotStatus};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{self, List};
use strongroom_tpm::Pcrs;

use super::{Uncertain, apply, open_server, parse_name};
use crate::config::secret_source::hardware::{Hardware, SlotSecret};
use crate::config::secret_source::slot_key::SlotKey;
use crate::config::{self, Config};
use crate::custodians::{Custodians, ShareFiles, with_share};
use crate::operator::{Server, unexpected};
use crate::output::{self, Standard};
use crate::owner::Owner;
use crate::proof::Prover;
use crate::share_texts::{hide_shares, shares_text};
use crate::unseal_secret::{is_fragile, shares};
use crate::{BoxError, terminal};

#[derive(clap::Args)]
#[command(group(ArgGroup::new("kind").required(true).args(["passphrase", "shares", "share_to", "tpm", "pkcs11"])))]
pub(super) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// A name for the new slot
    #[arg(value_parser = parse_name)]
    name: String,
    /// Unseal with a new passphrase
    #[arg(long)]
    passphrase: bool,
    /// Unseal with this many new shares, which are printed once
    #[arg(long, value_name = "N", requires = "threshold", value_parser = clap::value_parser!(u8).range(2..=16))]
    shares: Option<u8>,
    /// Encrypt a share to this age recipient, or to the one in this file; repeat it for each custodian
    #[arg(long, value_name = "RECIPIENT", requires = "threshold")]
    share_to: Vec<String>,
    /// Write the encrypted shares into this folder [default: the working directory]
    #[arg(long, value_name = "DIR", requires = "share_to", conflicts_with_all = ["passphrase", "shares", "tpm", "pkcs11"])]
    share_folder: Option<PathBuf>,
    /// The number of shares required to unseal
    #[arg(long, value_name = "M", conflicts_with_all = ["passphrase", "tpm", "pkcs11"], value_parser = clap::value_parser!(u8).range(2..=16))]
    threshold: Option<u8>,
    /// Unseal with this machine's TPM 2.0, at the device in [seal.tpm]
    #[arg(long)]
    tpm: bool,
    /// Bind the TPM slot to the present values of these PCRs, such as 7 or 0,2,7
    #[arg(long, value_name = "LIST", conflicts_with_all = ["passphrase", "shares", "share_to", "pkcs11"])]
    pcrs: Option<Pcrs>,
    /// Unseal with this key of the token at the socket in [seal.pkcs11]; it is generated if absent
    #[arg(long, value_name = "URI")]
    pkcs11: Option<String>,
    /// Require a PIN besides the TPM or token, so that only `strongroom unseal --slot` uses the slot
    #[arg(long, conflicts_with_all = ["passphrase", "shares", "share_to"])]
    ask_pin: bool,
    /// Read a current passphrase or shares from this file (- for standard input) instead of prompting
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Read the new passphrase or the PIN from this file (- for standard input) instead of prompting
    #[arg(long, value_name = "FILE")]
    new_secret_file: Option<PathBuf>,
    #[command(flatten)]
    masking: Masking,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    arguments.check()?;
    let Arguments { server, name, .. } = arguments;
    let custodians = Custodians::parse(name, &arguments.share_to, arguments.threshold)?;
    let (status, slots) = open_server(server)?;
    // The key process checks both too, but only after a token may have generated a key.
    if slots.iter().any(|slot| slot.info.name == *name) {
        return Err(Code::SlotExists.to_string().into());
    }
    if slots.len() >= SLOTS_MAX {
        return Err(Code::SlotsFull.to_string().into());
    }
    if let Some(custodians) = &custodians {
        return add_for_custodians(arguments, &slots, custodians);
    }
    let hardware = server.unseal_sources()?.hardware;
    let key_owner = arguments.key_file_owner()?;
    let mut prover = Prover::ask(server, &slots, arguments.secret_file.as_deref())?;
    let kind = arguments.kind();
    let data = server.data()?;
    let key = key_owner
        .map(|owner| owner.run(|| SlotKey::create(&data)))
        .transpose()?;
    let discard_key = |error: &BoxError| {
        if let Some(key) = key.as_ref().filter(|_| !error.is::<Uncertain>()) {
            key.discard(&data);
        }
    };
    let mut stored = arguments
        .prepare_secret(&hardware, key.as_ref(), &mut prover)
        .inspect_err(discard_key)?;
    if let Some(key) = &key {
        stored = key.join(&stored);
    }
    let node = status
        .node
        .filter(|_| kind == SealKind::Tpm || key.is_some());
    let slot = SlotInfo {
        name: name.clone(),
        kind,
        threshold: arguments.threshold.unwrap_or(0),
        shares: arguments.shares.unwrap_or(0),
        hardware: stored,
        node: node.map(|node| node.name).unwrap_or_default(),
    };
    let recipient = Recipient::generate();
    let change = SlotChange::Add {
        slot,
        recipient: recipient.public(),
    };
    let shares = apply(server, &mut prover, &change, &[]).inspect_err(discard_key)?;
    show_shares(&recipient, &shares, &arguments.masking).inspect_err(|_| {
        let remove = server.command(&format!("slot remove {name}"));
        output::note(&format!(
            "strongroom: slot {name} was added, but its shares are lost; run `{remove}`"
        ));
    })?;
    writeln!(Standard, "Added slot {name}.")?;
    if key.is_some() {
        let effect = match status.tamper.destroy_slots {
            true => "A tamper alarm destroys it.",
            false => "Restart the server: until then, no tamper alarm destroys it.",
        };
        writeln!(Standard, "It works only with this data folder. {effect}")?;
    }
    if kind.is_hardware() && !arguments.ask_pin && !hardware.is_configured(kind) {
        let table = kind.name();
        writeln!(
            Standard,
            "Add a [seal.{table}] table to the configuration, so that the server uses it."
        )?;
    }
    let test = server.command(&format!("slot test {name}"));
    Ok(writeln!(Standard, "Next, run: {test}")?)
}

/// Generates the shares in this process, so that their files are durable before the slot is.
fn add_for_custodians(
    arguments: &Arguments,
    slots: &[SlotStatus],
    custodians: &Custodians,
) -> Result<(), BoxError> {
    let Arguments { server, name, .. } = arguments;
    let folder = arguments.share_folder.as_deref().unwrap_or(Path::new("."));
    ShareFiles::check(custodians, folder)?;
    let mut prover = Prover::ask(server, slots, arguments.secret_file.as_deref())?;
    let domain = server.ask(request::ListSlots {})?.domain;
    let (threshold, count) = (custodians.threshold(), custodians.count());
    let shares = generate_shares(&domain, threshold, count, &*Env::system().random);
    let shares = List(shares.map_err(|code| code.to_string())?);
    prover.set_new_secret(Secret::new(wire::encode(&shares)).expose());
    let change = SlotChange::Add {
        slot: SlotInfo {
            name: name.clone(),
            kind: SealKind::Shares,
            threshold,
            shares: count,
            hardware: Vec::new(),
            node: String::new(),
        },
        recipient: Recipient::generate().public(),
    };
    let files = ShareFiles::create(custodians, folder)?;
    let filled = files.fill(&shares.0);
    let added = filled.and_then(|new| apply(server, &mut prover, &change, &new));
    added.inspect_err(|error| match error.is::<Uncertain>() {
        true => output::note(&format!(
            "strongroom: keep the share files in {}, unless slot {name} does not exist",
            folder.display()
        )),
        false => files.discard(),
    })?;
    Ok(writeln!(
        Standard,
        "Added slot {name}. {}\nEvery custodian runs:\n{}\n\n{threshold} of them then each run:\n{}",
        custodians.handover(folder),
        with_share(&server.command("slot acknowledge")),
        with_share(&server.command(&format!("slot test {name}")))
    )?)
}

impl Arguments {
    fn kind(&self) -> SealKind {
        match self {
            Self { tpm: true, .. } => SealKind::Tpm,
            Self {
                pkcs11: Some(_), ..
            } => SealKind::Pkcs11,
            Self {
                shares: Some(_), ..
            } => SealKind::Shares,
            _ => SealKind::Passphrase,
        }
    }

    fn check(&self) -> Result<(), BoxError> {
        if self.shares.is_some() && self.threshold > self.shares {
            return Err("--threshold must not exceed --shares".into());
        }
        if self.new_secret_file.is_some() && !self.passphrase && !self.ask_pin {
            return Err("--new-secret-file needs --passphrase or --ask-pin".into());
        }
        terminal::check_secret_file(self.new_secret_file.as_deref())?;
        let files = [&self.secret_file, &self.new_secret_file];
        let [current, new] = files.map(|file| terminal::unless_terminal(file.as_deref()));
        if current.is_some_and(terminal::is_standard_input)
            && (self.passphrase || self.ask_pin)
            && new.is_none_or(terminal::is_standard_input)
        {
            return Err(
                "--secret-file - reads all of standard input; name a file with \
                 --new-secret-file"
                    .into(),
            );
        }
        if self.shares.is_some() && output::is_discarded() {
            return Err(
                "standard output is discarded, so the shares would be lost; print them \
                 to a terminal or a file"
                    .into(),
            );
        }
        Ok(())
    }

    /// Returns the owner of the new slot's key file, if a tamper alarm is to destroy the slot.
    fn key_file_owner(&self) -> Result<Option<Owner>, BoxError> {
        let is_unattended = self.kind().is_hardware() && !self.ask_pin;
        let Some(path) = self.server.config().filter(|_| is_unattended) else {
            return Ok(None);
        };
        let Config { data, tamper, .. } = config::read(path)?;
        if !tamper.is_some_and(|tamper| tamper.destroy_slots) {
            return Ok(None);
        }
        Ok(Some(Owner::of_server(path, &data)))
    }

    /// Gives `prover` the secret of the new slot, and returns what a device stores in the slot.
    fn prepare_secret(
        &self,
        hardware: &Hardware,
        key: Option<&SlotKey>,
        prover: &mut Prover,
    ) -> Result<Vec<u8>, BoxError> {
        let file = self.new_secret_file.as_deref();
        if self.passphrase {
            let passphrase = terminal::new_passphrase("New passphrase", file)?;
            if shares::resembles_share(passphrase.expose()) {
                return Err("this passphrase would be mistaken for a share; choose another".into());
            }
            prover.set_new_secret(passphrase.expose().as_bytes());
        }
        if !self.kind().is_hardware() {
            return Ok(Vec::new());
        }
        let mut secret = SlotSecret::zeroed();
        Env::system().random.fill(secret.expose_mut());
        prover.set_new_secret(secret.expose());
        let secret = match key {
            Some(key) => key.mask(&self.server.data()?, || Ok(secret))?,
            None => secret,
        };
        match &self.pkcs11 {
            Some(uri) => {
                let pin = self.ask_pin.then(|| terminal::secret("Token PIN", file));
                hardware.seal_to_token(&secret, uri, pin.transpose()?.as_ref())
            }
            None => {
                let pin = self.ask_pin.then(|| new_pin(file)).transpose()?;
                hardware.seal_to_tpm(&secret, self.pcrs.unwrap_or_default(), pin.as_ref())
            }
        }
    }
}

fn new_pin(file: Option<&Path>) -> Result<Secret<String>, BoxError> {
    let file = terminal::unless_terminal(file);
    loop {
        let pin = terminal::secret("New PIN", file)?;
        let fault = if pin.expose().is_empty() || is_fragile(pin.expose()) {
            "a PIN must be one line, not empty, and without white space around it"
        } else if file.is_none()
            && !pin.matches(terminal::secret("Again", None)?.expose().as_bytes())
        {
            "the two PINs differ; nothing was changed"
        } else {
            return Ok(pin);
        };
        terminal::ask_again(fault.into(), file)?;
    }
}

fn show_shares(recipient: &Recipient, boxes: &[String], masking: &Masking) -> Result<(), BoxError> {
    if boxes.is_empty() {
        return Ok(());
    }
    let open = |boxed: &String| recipient.open(PURPOSE_SHARE, &hex::decode(boxed)?).ok();
    let shares: Option<Vec<_>> = boxes.iter().map(open).collect();
    let shares = shares.ok_or_else(unexpected)?;
    hide_shares(masking, &shares)?;
    Ok(output::show_once(shares_text(&shares)?.expose())?)
}
