//! `user end-sessions` and `role end-sessions`.

use strongroom_aws::strongroom::{HolderType, RevokeSessionsRequest, RevokeSessionsResponse};

use super::{call, note, texts};
use crate::BoxError;
use crate::api_client::{Api, ApiClient};
use crate::commands::audit::source;
use crate::input::identifier;

#[derive(clap::Args)]
pub(super) struct EndSessions {
    /// Its name
    #[arg(value_parser = identifier)]
    name: String,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(kind: HolderType, arguments: &EndSessions) -> Result<(), BoxError> {
    let prefix = format!("{}/", kind.as_str());
    let name = arguments.name.strip_prefix(&prefix);
    let mut api_client = source::open(&arguments.api, None)?;
    end(&mut api_client, kind, name.unwrap_or(&arguments.name))
}

pub(super) fn end(
    api_client: &mut ApiClient,
    kind: HolderType,
    name: &str,
) -> Result<(), BoxError> {
    let input = RevokeSessionsRequest {
        kind,
        name: name.into(),
    };
    let response: RevokeSessionsResponse = call(api_client, "RevokeSessions", &input)?;
    note(&format!("Ended the sessions of {name}."));
    texts(&response.notes).for_each(note);
    Ok(())
}
