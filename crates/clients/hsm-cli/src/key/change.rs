//! `key delete`, `key set-attribute` and `key import`.

use std::io::{IsTerminal as _, stderr};
use std::path::PathBuf;

use clap::ValueEnum;
use serde::Serialize;
use strongroom_crypto::{der, rsa};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};

use crate::approvals::Approval;
use crate::arguments::Filter;
use crate::connection::Connection;
use crate::filter;
use crate::key_info::Key;
use crate::public_keys;
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;
use crate::template::{self, Setting};

#[derive(clap::Args)]
pub(crate) struct Delete {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    approval: Approval,
}

#[derive(clap::Args)]
pub(crate) struct SetAttribute {
    #[command(flatten)]
    filter: Filter,
    /// The name of the attribute
    #[arg(long)]
    name: String,
    /// The new value; for a template, one or more NAME=VALUE
    #[arg(long, num_args = 1.., required = true)]
    value: Vec<String>,
    #[command(flatten)]
    approval: Approval,
}

#[derive(clap::Subcommand)]
pub(crate) enum Import {
    /// Import a public key from a PEM file
    Pem {
        /// The PEM file
        #[arg(long)]
        path: PathBuf,
        /// A label for the key
        #[arg(long)]
        label: String,
        /// The type and class of the key
        #[arg(long, value_enum)]
        key_type_class: PublicKey,
        /// Attributes of the key, such as verify=true
        #[arg(long, num_args = 1.., value_name = "NAME=VALUE")]
        attributes: Vec<Setting>,
    },
}

/// The types of public keys that can be imported.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum PublicKey {
    EcPublic,
    RsaPublic,
}

#[derive(Serialize)]
struct Imported {
    key: Key,
    message: &'static str,
}

impl Delete {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let connection = session.logged_in()?;
        let object = self.filter.find_handle(connection)?;
        self.approval
            .call_as_owner(connection, object, &api::DestroyObject { object })?;
        Response::message("Key deleted successfully")
    }
}

impl SetAttribute {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        if self.name == "trusted" {
            return self.set_trusted(session.logged_in()?);
        }
        let connection = session.crypto_user()?;
        let key = filter::find_one(&connection.hsm, &self.filter.filter)?;
        let class = Attributes::from_encoded(&key.attributes).number(cka::CLASS);
        let change = template::change(class.unwrap_or_default(), &self.name, &self.value)?;
        self.approval.call_as_owner(
            connection,
            key.handle,
            &api::SetAttributes {
                object: key.handle,
                template: Attributes::from_encoded(&change.encode()),
            },
        )?;
        Response::message("Attribute set successfully")
    }

    /// Only admins set this attribute, and they select keys by reference.
    fn set_trusted(&self, connection: &Connection) -> CommandResult {
        let is_trusted = match self.value.as_slice() {
            [value] => value.parse().ok(),
            _ => None,
        };
        let is_trusted = is_trusted
            .ok_or_else(|| CommandError::new("The attribute trusted must be true or false"))?;
        let key = self.filter.find_handle(connection)?;
        set_trusted(connection, key, is_trusted, &self.approval)?;
        Response::message("Attribute set successfully")
    }
}

/// Sets `CKA_TRUSTED`, and warns a person who trusts a key that protects nothing.
pub(crate) fn set_trusted(
    connection: &Connection,
    key: u64,
    is_trusted: bool,
    approval: &Approval,
) -> Result<(), CommandError> {
    approval.call(connection, &api::SetTrusted { key, is_trusted })?;
    // Scripts may parse both output streams as JSON.
    let may_warn = is_trusted && stderr().is_terminal();
    // The change has succeeded even if this query fails.
    if may_warn && matches!(connection.call(&api::ExposesWrappedKeys { key }), Ok(true)) {
        crate::output::note(
            "warning: users of this key can read the keys that it wraps. To prevent that, \
                 trust a secret key that the HSM generated as not extractable, that cannot \
                 decrypt, and that unwraps only with a template that sets extractable to false.",
        );
    }
    Ok(())
}

impl Import {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let Self::Pem {
            path,
            label,
            key_type_class,
            attributes,
        } = self;
        let keys =
            public_keys::in_file(path).map_err(|error| CommandError::new(error.to_string()))?;
        let [spki] = keys.as_slice() else {
            return Err(CommandError::new(format!(
                "{}: the file contains more than one key",
                path.display()
            )));
        };
        let mut template = template::new_key(class::PUBLIC_KEY, label, false, attributes)?;
        let added = set_public_key(*key_type_class, spki, &mut template);
        added.ok_or_else(|| {
            CommandError::new(format!(
                "{}: the public key does not match --key-type-class",
                path.display()
            ))
        })?;
        let connection = session.logged_in()?;
        let created = connection.call(&api::CreateObject {
            template: Attributes::from_encoded(&template.encode()),
        })?;
        Response::success(&Imported {
            key: Key::detailed(connection, &created)?,
            message: "Successfully imported key",
        })
    }
}

/// Adds a public key to a template. Returns `None` if it is not of type `kind`.
pub(crate) fn set_public_key(
    kind: PublicKey,
    spki: &[u8],
    template: &mut AttributeSet,
) -> Option<()> {
    match kind {
        PublicKey::RsaPublic => {
            let (modulus, exponent) = rsa::public_numbers(spki).ok()?;
            template.set_number(cka::KEY_TYPE, key_type::RSA);
            template.set(cka::MODULUS, modulus);
            template.set(cka::PUBLIC_EXPONENT, exponent);
        }
        PublicKey::EcPublic => {
            // RFC 5480 §2: the algorithm identifier, followed by the named curve.
            let mut info = der::Reader::new(der::read_one(der::SEQUENCE, spki).ok()?);
            let mut algorithm = der::Reader::new(info.read(der::SEQUENCE).ok()?);
            algorithm.read(der::OBJECT_IDENTIFIER).ok()?;
            let curve = algorithm.read(der::OBJECT_IDENTIFIER).ok()?;
            let point = der::subject_public_key(spki).ok()?;
            template.set_number(cka::KEY_TYPE, key_type::EC);
            template.set(
                cka::EC_PARAMS,
                der::element(der::OBJECT_IDENTIFIER, &[curve]),
            );
            template.set(cka::EC_POINT, der::element(der::OCTET_STRING, &[point]));
        }
    }
    Some(())
}
