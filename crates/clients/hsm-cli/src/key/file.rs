//! `key generate-file`: writes a public key, or a reference to a private key, as PEM. Neither
//! contains secret key material.

use std::fmt::Write as _;
use std::path::PathBuf;

use clap::ValueEnum;
use strongroom_aws::pem;
use strongroom_base::percent;
use strongroom_crypto::der;
use strongroom_hsm_client::Hsm;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};

use crate::arguments::Filter;
use crate::connection::Connection;
use crate::files;
use crate::filter;
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;

/// The identifier octet of a VisibleString.
const VISIBLE_STRING: u8 = 0x1a;
/// The identifier octet of a UTF8String.
const UTF8_STRING: u8 = 0x0c;
/// The PEM label and description that OpenSSL's pkcs11-provider expects in a key reference.
const URI_LABEL: &str = "PKCS#11 PROVIDER URI";
const URI_DESCRIPTION: &[u8] = b"PKCS#11 Provider URI v1.0";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The format of the file
    #[arg(long, value_enum)]
    encoding: Encoding,
    /// The file to write
    #[arg(long)]
    path: PathBuf,
    #[command(flatten)]
    filter: Filter,
}

#[derive(Clone, Copy, ValueEnum)]
enum Encoding {
    /// A reference to a private key, for OpenSSL with pkcs11-provider
    ReferencePem,
    /// A public key
    Pem,
    /// Not supported: a reference for AWS's key storage provider on Windows
    KspKeyReference,
}

impl Arguments {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        if matches!(self.encoding, Encoding::KspKeyReference) {
            return Err(CommandError::new(
                "Strongroom has no key storage provider for Windows that could read such a file",
            ));
        }
        let connection = session.logged_in()?;
        let key = filter::find_one(&connection.hsm, &self.filter.filter)?;
        let key = Attributes::from_encoded(&key.attributes);
        let content = match (self.encoding, key.number(cka::CLASS)) {
            (Encoding::Pem, Some(class::PUBLIC_KEY)) => pem::encode(
                pem::PUBLIC_KEY,
                key.get(cka::PUBLIC_KEY_INFO).unwrap_or_default(),
            ),
            (Encoding::ReferencePem, Some(class::PRIVATE_KEY)) => reference_pem(connection, key)?,
            (Encoding::Pem, _) => {
                return Err(CommandError::new("Only public keys can be written as PEM"));
            }
            (Encoding::ReferencePem | Encoding::KspKeyReference, _) => {
                return Err(CommandError::new(
                    "Only private keys can be written as references",
                ));
            }
        };
        files::write(&self.path, content.as_bytes())?;
        Response::message("Successfully generated key file")
    }
}

/// Returns the file with which OpenSSL's pkcs11-provider finds a private key.
pub(crate) fn reference_pem(
    connection: &Connection,
    key: Attributes<'_>,
) -> Result<String, CommandError> {
    let uri = uri(
        &connection.hsm.token_label(&connection.greeting.label)?,
        key,
    );
    check_unique(&connection.hsm, key)?;
    let uri = der::element(UTF8_STRING, &[uri.as_bytes()]);
    let description = der::element(VISIBLE_STRING, &[URI_DESCRIPTION]);
    Ok(pem::encode(
        URI_LABEL,
        &der::sequence(&[&description, &uri]),
    ))
}

/// Returns the PKCS#11 URI of a private key (RFC 7512).
fn uri(token: &str, key: Attributes<'_>) -> String {
    let part = |number| percent_encode(key.get(number).unwrap_or_default());
    let mut uri = format!("pkcs11:token={}", percent_encode(token.as_bytes()));
    for (name, value) in [("object", part(cka::LABEL)), ("id", part(cka::ID))] {
        if !value.is_empty() {
            let _written = write!(uri, ";{name}={value}");
        }
    }
    uri.push_str(";type=private");
    uri
}

fn percent_encode(bytes: &[u8]) -> String {
    let mut text = String::new();
    percent::encode(bytes, &mut text);
    text
}

/// The URI identifies a key by label and ID, so it must not match a second private key.
fn check_unique(hsm: &Hsm, key: Attributes<'_>) -> Result<(), CommandError> {
    let mut template = AttributeSet::default();
    template.set_number(cka::CLASS, class::PRIVATE_KEY);
    for number in [cka::LABEL, cka::ID] {
        // The URI omits an empty attribute, and then matches any value.
        if let Some(value @ [_, ..]) = key.get(number) {
            template.set(number, value);
        }
    }
    match filter::search(hsm, &template)?.len() {
        0 | 1 => Ok(()),
        _ => Err(CommandError::new(
            "The reference would also match another private key: give this key a unique label or id with key set-attribute",
        )),
    }
}
