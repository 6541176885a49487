//! `user end-sessions` and `role end-sessions`.

use strongroom_aws::strongroom::{HolderType, RevokeSessionsRequest, RevokeSessionsResponse};

use super::{call, note, texts};
use crate::Failed;
use crate::commands::audit::source;
use crate::customer::{Api, Customer};
use crate::input::identifier;

#[derive(clap::Args)]
pub(super) struct EndSessions {
    /// Its name
    #[arg(value_parser = identifier)]
    name: String,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(kind: HolderType, arguments: &EndSessions) -> Result<(), Failed> {
    let prefix = format!("{}/", kind.as_str());
    let name = arguments.name.strip_prefix(&prefix);
    let mut customer = source::open(&arguments.api, None)?;
    end(&mut customer, kind, name.unwrap_or(&arguments.name))
}

pub(super) fn end(customer: &mut Customer, kind: HolderType, name: &str) -> Result<(), Failed> {
    let input = RevokeSessionsRequest {
        kind,
        name: name.into(),
        is_disallowed_only: None,
        deleted_id: None,
    };
    let response: RevokeSessionsResponse = call(customer, "RevokeSessions", &input)?;
    note(&format!("Ended the sessions of {name}."));
    texts(&response.notes).for_each(note);
    Ok(())
}
