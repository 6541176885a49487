//! `strongroom vault-token`: derives the token for the Vault listener from an access key. It calls no
//! server.

use strongroom_aws::sigv4::BearerToken;
use strongroom_base::id::Region;
use strongroom_base::{Secret, input};

use crate::customer::{credentials_of_environment, region_of_environment};
use crate::{Failed, output};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The Region of the secrets; defaults to AWS_REGION
    #[arg(long, value_parser = input::region)]
    region: Option<Region>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let credentials = credentials_of_environment()
        .ok_or("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to an access key of an IAM user")?;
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
    let region = arguments.region.clone().or_else(region_of_environment);
    let region = region.ok_or(
        "no valid Region is set; pass --region or set AWS_REGION, for example to us-east-1",
    )?;
    let token = BearerToken::issue(id, credentials.secret_access_key.expose(), &region);
    let line = Secret::new([token.expose(), "\n"].concat());
    Ok(output::print(line.expose())?)
}
