//! The `[[token]]` tables of the configuration, and the `--token` option of `strongroom dev`.

use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Deserialize;
use strongroom_aws::json::Json;
use strongroom_aws::kms::CloudHsmClusterIdType;
use strongroom_aws::shape;
use strongroom_base::input::account_id;
use strongroom_core::unsealed::TokenSocket;
use strongroom_token_api::seal::DEFAULT_SOCKET;

use crate::BoxError;
use crate::config::paths::place_file;
use crate::input::{self, fields};

const TOKENS_MAX: usize = 16;

/// A `strongroom-token` that custom key stores may use.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Token {
    /// The CloudHsmClusterId that stands for the token.
    #[serde(deserialize_with = "fields::trimmed")]
    pub(crate) cluster_id: String,
    /// The only account that may use it. On a development server, all may.
    #[serde(deserialize_with = "required_account")]
    pub(crate) account: Option<String>,
    #[serde(default = "default_socket")]
    socket: PathBuf,
}

impl Token {
    /// Parses `CLUSTER_ID=SOCKET`.
    pub(crate) fn parse_option(text: &str) -> Result<Self, &'static str> {
        let parts = text
            .split_once('=')
            .filter(|(_, socket)| !socket.is_empty());
        let (cluster_id, socket) = parts.ok_or("expected CLUSTER_ID=SOCKET")?;
        Ok(Self {
            cluster_id: input::identifier(cluster_id)?,
            account: None,
            socket: socket.into(),
        })
    }

    /// Resolves a relative path against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        place_file(folder, "[[token]] socket", &mut self.socket)
    }

    fn check(&self) -> Result<TokenSocket, BoxError> {
        let id = Json::String(self.cluster_id.as_str().into());
        if shape::decode_json::<CloudHsmClusterIdType>(&id).is_err() {
            return Err(
                "the cluster ID must be `cluster-` and 11 to 16 letters or digits from 2 to 7"
                    .into(),
            );
        }
        if SocketAddr::from_pathname(&self.socket).is_err() {
            return Err("the path of the socket is too long; use one of at most 107 bytes".into());
        }
        let account = self.account.as_deref().map(account_id).transpose();
        Ok(TokenSocket {
            cluster: self.cluster_id.clone(),
            account: account.map_err(|reason| format!("account: {reason}"))?,
            socket: self.socket.clone(),
        })
    }
}

/// Checks the tokens. Nothing is sent: the server starts and serves other keys without them.
pub(crate) fn open(configured: &[Token]) -> Result<Arc<[TokenSocket]>, BoxError> {
    if configured.len() > TOKENS_MAX {
        return Err(format!("there are more than {TOKENS_MAX} tokens; remove some").into());
    }
    let mut tokens = Vec::<TokenSocket>::new();
    for token in configured {
        let id = &token.cluster_id;
        if tokens.iter().any(|other| other.cluster == *id) {
            return Err(
                format!("the token {id:?} is configured twice; give each its own ID").into(),
            );
        }
        tokens.push(
            token
                .check()
                .map_err(|error| format!("token {id:?}: {error}"))?,
        );
    }
    Ok(tokens.into())
}

fn default_socket() -> PathBuf {
    DEFAULT_SOCKET.into()
}

fn required_account<'de, D: serde::Deserializer<'de>>(
    field: D,
) -> Result<Option<String>, D::Error> {
    fields::Scalar::deserialize(field).map(|fields::Scalar(text)| Some(text))
}
