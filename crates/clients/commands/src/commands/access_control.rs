//! The commands for users, groups, roles and their access. The server writes and checks the policies.

pub(super) mod access;
mod access_keys;
pub(super) mod change;
pub(super) mod principals;
mod removal;
mod sessions;
mod shares;
mod unused;
mod uses;

use serde_json::Value;
use strongroom_aws::shape::{self, Shape};
use strongroom_aws::strongroom::{FUTURE_REMEDY, LOCKOUT_REFUSAL, SHARES_REMEDY, Text, TextList};
use strongroom_http_client::RequestError;

use crate::api_client::{ApiClient, Asked, unexpected};
use crate::table::printable;
use crate::{BoxError, output};

const SECONDS_PER_DAY: u32 = 24 * 60 * 60;

/// Calls Strongroom's own API.
pub(super) fn call<Response: Shape>(
    api_client: &mut ApiClient,
    operation: &str,
    request: &impl Shape,
) -> Result<Response, BoxError> {
    match api_client.try_call(operation, &to_json(request)?) {
        Ok(output) => shape::decode(output.to_string().as_bytes()).map_err(|_| unexpected()),
        Err(RequestError::Refused { message, .. }) if message.starts_with(LOCKOUT_REFUSAL) => {
            let command = "strongroom user add NAME --administrator";
            Err(format!("{}\n  to add one: {command}", printable(&message)).into())
        }
        Err(RequestError::Refused { message, .. }) if message.ends_with(FUTURE_REMEDY) => {
            Err(format!("{}\n  to do so, pass --future", printable(&message)).into())
        }
        Err(RequestError::Refused { message, .. }) if message.contains(SHARES_REMEDY) => {
            let options = "--revoke-shared or --hand-over-to NAME";
            Err(format!("{}\n  pass {options}", printable(&message)).into())
        }
        // These messages include their remedy.
        Err(RequestError::Refused { code, message })
            if message.ends_with("Nothing was changed.")
                && !message.contains(" is not authorized ")
                || matches!(
                    code.trim_end_matches("Exception"),
                    "Conflict" | "LimitExceeded" | "NotFound" | "Validation"
                ) =>
        {
            Err(printable(&message).into())
        }
        Err(error) => Err(api_client.explained(&error, &Asked::of(operation))),
    }
}

fn to_json(shape: &impl Shape) -> Result<Value, BoxError> {
    Ok(serde_json::from_slice(&shape::encode(shape))?)
}

/// Parses a duration such as `8h` into seconds.
fn duration(text: &str) -> Result<u32, &'static str> {
    let units = [('s', 1), ('m', 60), ('h', 60 * 60), ('d', SECONDS_PER_DAY)];
    let seconds = units.into_iter().find_map(|(unit, seconds)| {
        text.strip_suffix(unit)?
            .parse::<u32>()
            .ok()?
            .checked_mul(seconds)
    });
    seconds
        .filter(|seconds| (1..=3650 * SECONDS_PER_DAY).contains(seconds))
        .ok_or("expected a duration of up to ten years, such as 30m, 8h or 90d")
}

pub(super) fn texts(list: &TextList) -> impl Iterator<Item = &str> + Clone {
    list.0.iter().map(Text::as_str)
}

fn say(line: &str) -> Result<(), BoxError> {
    let line = printable(&crate::advice::directed(line));
    Ok(output::print(&(line + "\n"))?)
}

fn note(line: &str) {
    output::note(&printable(line));
}
