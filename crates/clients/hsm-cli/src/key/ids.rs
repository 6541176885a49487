//! The IDs of key pairs. Programs such as OpenSSH get from a public key to its private key by
//! `CKA_ID`, and take any private key if that is empty.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{IsTerminal as _, stderr};

use serde::Serialize;
use strongroom_base::id::key_reference;
use strongroom_base::{Env, hex};
use strongroom_crypto::certificate::Certificate;
use strongroom_key_protocol::application::{self as api, Object};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};

use crate::connection::Connection;
use crate::credentials::Role;
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;
use crate::{filter, output};

const ID_RANDOM_BYTES: usize = 10;

/// The arguments of `key repair-ids`.
#[derive(clap::Args)]
pub(crate) struct Repair {
    /// Only list the key pairs that lack an ID
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Report {
    pairs: Vec<ReportedPair>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct ReportedPair {
    key_reference: String,
    label: String,
    /// The ID after the repair. A dry run has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
}

/// Gives the templates of a new pair a common ID, unless either names one.
pub(crate) fn assign(public: &mut AttributeSet, private: &mut AttributeSet) {
    match (public.get(cka::ID), private.get(cka::ID)) {
        (None, None) => {
            let id = new_id();
            public.set(cka::ID, id.as_slice());
            private.set(cka::ID, id);
        }
        // The ID is not copied, because a script can select the one key by it. Scripts may also
        // parse both output streams as JSON.
        (Some(_), None) | (None, Some(_)) if stderr().is_terminal() => output::note(
            "warning: only one key of this pair has an ID, so programs can use the wrong private \
             key. To give the other the same ID, run key repair-ids.",
        ),
        _ => {}
    }
}

/// Returns a random ID. It is text, because `key_mgmt_util` searches only for such IDs.
fn new_id() -> Vec<u8> {
    hex::encode(&Env::system().id::<ID_RANDOM_BYTES>()).into_bytes()
}

impl Repair {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let connection = session.crypto_user()?;
        let visible = objects_by_public_key(connection)?;
        let (mut pairs, mut failures) = (Vec::new(), Vec::new());
        for objects in visible.values() {
            if !objects.iter().any(is_private_key) || !objects.iter().any(lacks_id) {
                continue;
            }
            // Anyone can import a public key, and must not choose the ID of another user's pair.
            let own = owned(connection, objects)?;
            let Some(private) = own.iter().find(|object| is_private_key(object)) else {
                continue;
            };
            if !own.iter().copied().any(lacks_id) {
                continue;
            }
            let key_reference = key_reference(private.handle);
            let repaired = choose_id(connection, &own).and_then(|id| match self.dry_run {
                true => Ok(None),
                false => set_missing_ids(connection, &own, &id).map(|()| Some(id)),
            });
            match repaired {
                Ok(id) => pairs.push(ReportedPair {
                    key_reference,
                    label: String::from_utf8_lossy(attribute(private, cka::LABEL)).into_owned(),
                    id: id.map(|id| format!("0x{}", hex::encode(&id))),
                }),
                Err(error) => failures.push(format!("{key_reference}: {error}")),
            }
        }
        if failures.is_empty() {
            return Response::success(&Report { pairs });
        }
        let others: Vec<_> = pairs.into_iter().map(|pair| pair.key_reference).collect();
        Err(CommandError::new(format!(
            "The pairs of these private keys cannot be repaired: {}. {}: [{}]",
            failures.join("; "),
            if self.dry_run {
                "To repair"
            } else {
                "Repaired"
            },
            others.join(", ")
        )))
    }
}

/// Groups private keys, public keys and certificates, in this order, by their public key.
fn objects_by_public_key(
    connection: &Connection,
) -> Result<BTreeMap<Vec<u8>, Vec<Object>>, CommandError> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for class in [class::PRIVATE_KEY, class::PUBLIC_KEY, class::CERTIFICATE] {
        let mut template = AttributeSet::default();
        template.set_number(cka::CLASS, class);
        for object in filter::search(&connection.hsm, &template)? {
            let public_key = match class {
                class::CERTIFICATE => Certificate::read(attribute(&object, cka::VALUE))
                    .map(|certificate| certificate.key().to_vec())
                    .unwrap_or_default(),
                _ => attribute(&object, cka::PUBLIC_KEY_INFO).to_vec(),
            };
            if !public_key.is_empty() {
                groups.entry(public_key).or_default().push(object);
            }
        }
    }
    Ok(groups)
}

fn owned<'o>(
    connection: &Connection,
    objects: &'o [Object],
) -> Result<Vec<&'o Object>, CommandError> {
    let mut own = Vec::new();
    for object in objects {
        let access = connection.call(&api::GetAccess { key: object.handle })?;
        if connection.is(Role::CryptoUser, &access.owner) {
            own.push(object);
        }
    }
    Ok(own)
}

/// Returns the ID that some objects of a pair have, or else a new one. Fails if the pair cannot
/// have it, so that none of its objects is changed.
fn choose_id(connection: &Connection, pair: &[&Object]) -> Result<Vec<u8>, CommandError> {
    let (missing, named): (Vec<&Object>, Vec<&Object>) =
        pair.iter().partition(|object| lacks_id(object));
    let is_fixed = |object: &&Object| {
        Attributes::from_encoded(&object.attributes).flag(cka::MODIFIABLE) == Some(false)
    };
    if missing.iter().any(is_fixed) {
        return Err(CommandError::new(
            "an object without an ID is not modifiable",
        ));
    }
    let Some(first) = named.first() else {
        return Ok(new_id());
    };
    let id = attribute(first, cka::ID);
    if named.iter().any(|object| attribute(object, cka::ID) != id) {
        return Err(CommandError::new(
            "its objects have different IDs, so choose one with key set-attribute",
        ));
    }
    let mut template = AttributeSet::default();
    template.set_number(cka::CLASS, class::PRIVATE_KEY);
    template.set(cka::ID, id);
    let holders = filter::search(&connection.hsm, &template)?;
    let keys = holders.iter().chain(pair.first().copied());
    let keys: BTreeSet<_> = keys
        .map(|key| attribute(key, cka::PUBLIC_KEY_INFO))
        .collect();
    if keys.len() > 1 {
        return Err(CommandError::new(
            "another private key has its ID, so choose a new one with key set-attribute",
        ));
    }
    Ok(id.to_vec())
}

/// The private key comes first: if it needs a quorum, the pair stays as it was.
fn set_missing_ids(
    connection: &Connection,
    pair: &[&Object],
    id: &[u8],
) -> Result<(), CommandError> {
    let mut change = AttributeSet::default();
    change.set(cka::ID, id);
    for object in pair.iter().filter(|object| lacks_id(object)) {
        connection.call(&api::SetAttributes {
            object: object.handle,
            template: Attributes::from_encoded(&change.encode()),
        })?;
    }
    Ok(())
}

fn attribute(object: &Object, number: u32) -> &[u8] {
    let attributes = Attributes::from_encoded(&object.attributes);
    attributes.get(number).unwrap_or_default()
}

fn lacks_id(object: &Object) -> bool {
    attribute(object, cka::ID).is_empty()
}

fn is_private_key(object: &Object) -> bool {
    Attributes::from_encoded(&object.attributes).number(cka::CLASS) == Some(class::PRIVATE_KEY)
}
