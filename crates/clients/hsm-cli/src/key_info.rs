//! Keys as they appear in responses.

use serde::Serialize;
use strongroom_base::hex;
use strongroom_base::id::key_reference;
use strongroom_key_protocol::application::{self as api, Object};
use strongroom_key_protocol::attribute::{self as cka, Attributes};

use super::attributes::{self, KeyAttributes};
use super::connection::Connection;
use super::response::CommandError;
use crate::output;

/// A key in a response.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Key {
    key_reference: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_info: Option<KeyInfo>,
    attributes: KeyAttributes,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct KeyInfo {
    key_owners: Vec<KeyUser>,
    shared_users: Vec<KeyUser>,
    key_quorum_values: KeyQuorumValues,
    cluster_coverage: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct KeyUser {
    username: String,
    key_coverage: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct KeyQuorumValues {
    manage_key_quorum_value: u8,
    use_key_quorum_value: u8,
}

impl Key {
    /// Describes a key with its attributes, users and quorum values.
    pub(super) fn detailed(connection: &Connection, key: &Object) -> Result<Self, CommandError> {
        Ok(Self {
            key_reference: key_reference(key.handle),
            key_info: Some(key_info(connection, key)?),
            attributes: attributes::display(Attributes::from_encoded(&key.attributes)),
        })
    }

    /// Describes a key in as much detail as the logged-in user may see.
    pub(super) fn for_user(connection: &Connection, key: &Object) -> Result<Self, CommandError> {
        if !connection.is_admin() {
            return Self::detailed(connection, key);
        }
        let trusted = Attributes::from_encoded(&key.attributes).flag(cka::TRUSTED);
        Ok(Self::for_admin(&api::Key {
            handle: key.handle,
            is_trusted: trusted == Some(true),
        }))
    }

    /// Describes a key for an admin, who sees only whether it is trusted.
    pub(super) fn for_admin(key: &api::Key) -> Self {
        Self {
            key_reference: key_reference(key.handle),
            key_info: None,
            attributes: KeyAttributes::trusted(key.is_trusted),
        }
    }

    /// Describes a key by its reference and label.
    pub(super) fn brief(key: &Object) -> Self {
        Self {
            key_reference: key_reference(key.handle),
            key_info: None,
            attributes: attributes::display(Attributes::from_encoded(&key.attributes)).label(),
        }
    }
}

/// Shows the check value of an imported AES key. Scripts parse AWS's format on standard output, so
/// it goes to standard error.
pub(super) fn note_check_value(key: &Object) {
    let key = Attributes::from_encoded(&key.attributes);
    if key.number(cka::KEY_TYPE) == Some(cka::key_type::AES)
        && let Some(value) = key.get(cka::CHECK_VALUE).filter(|value| !value.is_empty())
    {
        let digits = hex::encode(value).to_ascii_uppercase();
        output::note(&format!("Check value: {digits} (legacy)"));
    }
}

fn key_info(connection: &Connection, key: &Object) -> Result<KeyInfo, CommandError> {
    let access = connection.call(&api::GetAccess { key: key.handle })?;
    let user = |username| KeyUser {
        username,
        key_coverage: "full",
    };
    Ok(KeyInfo {
        key_owners: vec![user(access.owner)],
        shared_users: access.shared_with.0.into_iter().map(user).collect(),
        key_quorum_values: KeyQuorumValues {
            manage_key_quorum_value: access.manage_quorum,
            use_key_quorum_value: access.use_quorum,
        },
        cluster_coverage: "full",
    })
}

/// A response with one key.
#[derive(Serialize)]
pub(super) struct OneKey {
    pub(super) key: Key,
}
