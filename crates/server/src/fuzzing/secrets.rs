//! The parsers of Secrets Manager and the Vault listener.

use http::{Method, Uri};
use strongroom_base::UnixMillis;
use strongroom_core::storage::records::secrets::RulesRecord;
use strongroom_service_secretsmanager::schedule::Schedule;

use crate::protocol::vault::route::Route;

/// Returns the start and the end of the first window after `time`, if the schedule is valid.
pub fn next_window(
    expression: &str,
    duration: Option<&str>,
    time: UnixMillis,
) -> Option<[UnixMillis; 2]> {
    let rules = RulesRecord {
        days: None,
        expression: Some(expression.to_owned()),
        duration: duration.map(str::to_owned),
    };
    let window = Schedule::parse(&rules).ok()?.next_window(time)?;
    Some([window.start.into(), window.end.into()])
}

/// Returns the name or prefix of the secrets that a request to the Vault listener selects.
pub fn vault_name(method: &Method, uri: &Uri) -> Option<String> {
    match Route::parse(method, uri).ok()? {
        Route::Token => None,
        Route::Mount(name)
        | Route::Read { name, .. }
        | Route::Write { name }
        | Route::List { prefix: name } => Some(name),
    }
}
