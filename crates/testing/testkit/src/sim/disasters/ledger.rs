//! All that the server has acknowledged, and may lose only with the operator's knowledge.

use serde_json::{Value, json};
use strongroom_backup::takeover::{Listing, Losses};
use strongroom_base::UnixMillis;

use super::server::Running;
use crate::model::Signer;

/// "kept" in Base64.
pub(super) const PLAINTEXT: &str = "a2VwdA==";

/// Something that gives access, with the call that shows it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Access {
    pub(super) service: &'static str,
    pub(super) probe: (&'static str, Value),
    /// The answer contains this text while the access exists.
    pub(super) sign: String,
    /// A list of losses contains this text.
    pub(super) name: String,
}

impl Access {
    fn is_in(&self, listing: &Listing) -> bool {
        listing.items.iter().any(|item| item.contains(&self.name))
    }

    pub(super) fn exists(&self, server: &mut Running, signer: &Signer) -> bool {
        let (operation, input) = &self.probe;
        let reply = server.send(signer, self.service, operation, input);
        assert!(!reply.status.is_server_error(), "{operation} fails");
        reply.status.is_success() && String::from_utf8_lossy(&reply.body).contains(&self.sign)
    }
}

/// No step reverses a promise, so each can be checked alone.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Promise {
    /// The key exists, and decrypts this ciphertext unless it is disabled.
    Decrypts(String, Value),
    /// The key exists, and is not pending deletion.
    Survives(String),
    /// The key cannot be used.
    Disabled(String),
    /// The slot does not unseal.
    SlotRemoved(String),
    /// The access is gone.
    Revoked(Access),
    /// The value can be read.
    Holds(Access),
}

/// Each promise, with whether the server has said that the journal has it, and the time of a revocation.
#[derive(Default)]
pub(super) struct Ledger(Vec<(Promise, bool, Option<UnixMillis>)>);

impl Ledger {
    pub(super) fn add(&mut self, promise: Promise, is_copied: bool) {
        self.0.push((promise, is_copied, None));
    }

    pub(super) fn add_revocation(&mut self, promise: Promise, is_copied: bool, time: UnixMillis) {
        self.0.push((promise, is_copied, Some(time)));
    }

    /// Returns the promises that deny something, each with its time.
    pub(super) fn revocations(&self) -> impl Iterator<Item = (&Promise, UnixMillis)> {
        let timed = self
            .0
            .iter()
            .filter_map(|(promise, _, time)| Some((promise, (*time)?)));
        timed.filter(|(promise, _)| matches!(promise, Promise::Disabled(_) | Promise::Revoked(_)))
    }

    pub(super) fn set_copied(&mut self) {
        self.0.iter_mut().for_each(|entry| entry.1 = true);
    }

    /// The server's disk is gone, with all that `status` showed as not copied.
    pub(super) fn lose_disk(&mut self) {
        self.0.retain(|(_, is_copied, _)| *is_copied);
    }

    pub(super) fn protects(&self, key: &str) -> bool {
        self.0
            .iter()
            .any(|(promise, ..)| matches!(promise, Promise::Survives(arn) if arn == key))
    }

    /// Drops the promises that `losses` has named to the operator.
    pub(super) fn release_listed(&mut self, losses: &Losses) {
        self.0.retain(|(promise, ..)| {
            let (listing, name) = match promise {
                Promise::Decrypts(key, _) | Promise::Survives(key) => (&losses.keys, key.as_str()),
                Promise::Disabled(key) => (&losses.revocations, key.as_str()),
                Promise::SlotRemoved(_) => (&losses.revocations, "hsm.seal"),
                Promise::Revoked(access) => return !access.is_in(&losses.revocations),
                Promise::Holds(value) => return !value.is_in(&losses.keys),
            };
            !listing.items.iter().any(|item| item.starts_with(name))
        });
    }

    /// Returns the promises that a serving server breaks.
    pub(super) fn broken(&self, server: &mut Running, signer: &Signer) -> Vec<Promise> {
        let promises = self.0.iter().map(|(promise, ..)| promise);
        promises
            .filter(|promise| !promise.holds(server, signer))
            .cloned()
            .collect()
    }
}

impl Promise {
    pub(super) fn holds(&self, server: &mut Running, signer: &Signer) -> bool {
        match self {
            Self::Decrypts(_, ciphertext) => {
                match server.call(signer, "Decrypt", &json!({"CiphertextBlob": ciphertext})) {
                    Ok(answer) => answer["Plaintext"] == PLAINTEXT,
                    Err(error) => error["__type"] == "DisabledException",
                }
            }
            Self::Survives(key) => {
                state_of(server, signer, key).is_some_and(|state| state != "PendingDeletion")
            }
            Self::Disabled(key) => {
                state_of(server, signer, key).is_none_or(|state| state != "Enabled")
            }
            Self::Revoked(access) => !access.exists(server, signer),
            Self::Holds(value) => value.exists(server, signer),
            Self::SlotRemoved(name) => server
                .status()
                .slots
                .0
                .iter()
                .all(|slot| slot.info.name != *name),
        }
    }
}

/// Returns the state of `key`, or `None` if it does not exist.
pub(super) fn state_of(server: &mut Running, signer: &Signer, key: &str) -> Option<Value> {
    match server.call(signer, "DescribeKey", &json!({"KeyId": key})) {
        Ok(mut answer) => Some(answer["KeyMetadata"]["KeyState"].take()),
        Err(error) if error["__type"] == "NotFoundException" => None,
        Err(error) => panic!("the server does not serve: {error}"),
    }
}
