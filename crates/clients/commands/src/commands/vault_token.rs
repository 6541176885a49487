//! `strongroom vault-token`: derives the token for the Vault listener from an access key. It calls no
//! server.

use strongroom_aws::sigv4::{BearerScope, BearerToken};
use strongroom_base::id::Region;
use strongroom_base::{Secret, input};

use crate::api_client::Api;
use crate::secrets::masks::Masking;
use crate::{BoxError, json, output};

#[derive(clap::Args)]
pub struct Arguments {
    /// The Region of the secrets and keys; defaults to AWS_REGION
    #[arg(long, value_parser = input::region)]
    region: Option<Region>,
    /// Use the access key of this profile; defaults to AWS_PROFILE, and otherwise to none
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
    /// Limit the token to reading, writing and listing secrets
    #[arg(long)]
    kv_only: bool,
    #[command(flatten)]
    masking: Masking,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let region = arguments.region.as_ref().map(Region::to_string);
    let (credentials, region) = Api::credentials(arguments.profile.clone(), region)?;
    if credentials.session_token.is_some() {
        return Err("temporary credentials have no token; use an access key of an IAM user, and unset AWS_SESSION_TOKEN".into());
    }
    let id = &credentials.access_key_id;
    if !id
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    {
        return Err("AWS_ACCESS_KEY_ID is not a valid access key ID".into());
    }
    let scope = match arguments.kv_only {
        true => BearerScope::Kv,
        false => BearerScope::Full,
    };
    let secret = credentials.secret_access_key.expose();
    let token = BearerToken::issue(scope, id, secret, &region).encode();
    arguments
        .masking
        .hide([token.expose().as_str()].into_iter())?;
    if arguments.json {
        return Ok(json::print(
            &serde_json::json!({ "token": token.expose() }),
        )?);
    }
    let line = Secret::new([token.expose(), "\n"].concat());
    Ok(output::print(line.expose())?)
}
