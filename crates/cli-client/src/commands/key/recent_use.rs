//! Shows when a key was last used, and by whom. Those callers can have data under it that is no
//! known dependent.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::json;
use strongroom_aws::strongroom::EventOutcome;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_client::Service;

use super::shown;
use crate::commands::team::uses::{Search, seconds_ago};
use crate::customer::Customer;
use crate::json::{member, text};
use crate::table::printable;
use crate::{Failed, output};

pub(super) const NAMES_SHOWN_MAX: usize = 10;
/// The period in which users are shown. It ends with the key's last use, because a volume calls
/// only when its machine boots.
const PERIOD_MILLIS: i64 = 90 * 24 * 60 * 60 * 1000;
/// The beginnings of the operations that use a key, unlike those that manage it.
const USES: [&str; 10] = [
    "Decapsulate",
    "Decrypt",
    "Derive",
    "Encapsulate",
    "Encrypt",
    "Generate",
    "GetPublicKey",
    "ReEncrypt",
    "Sign",
    "Verify",
];

/// The time and operation of the last use, by principal and the person behind it.
type Users = BTreeMap<(String, Option<String>), (UnixMillis, String)>;

/// Shows the last use and the users, and returns their number.
pub(super) fn report(customer: &mut Customer, arn: &str) -> usize {
    let last = show_last_use(customer, arn).unwrap_or_else(|error| {
        show("last use", &format!("could not be checked: {error}"));
        None
    });
    let now = seconds_ago(0);
    let end = last.map_or(now, |last| last.min(now));
    let start = UnixMillis(end.0.saturating_sub(PERIOD_MILLIS));
    let (users, gaps) = match find_users(customer, arn, start) {
        Ok(found) => found,
        Err(error) => {
            show("used by", &format!("could not be checked: {error}"));
            return 0;
        }
    };
    let mut users = Vec::from_iter(users);
    users.sort_by_key(|(_, (time, _))| Reverse(*time));
    // The many people or sessions of one role must not displace the other principals.
    let mut principals = BTreeSet::new();
    let (mut users, further): (Vec<_>, Vec<_>) = users
        .into_iter()
        .partition(|((principal, _), _)| principals.insert(principal.clone()));
    users.extend(further);
    if users.is_empty() {
        let since = iso8601(start);
        show(
            "used by",
            &format!("no use found in the audit log since {since}"),
        );
    }
    for ((principal, person), (time, action)) in users.iter().take(NAMES_SHOWN_MAX) {
        let user = match person {
            Some(person) => format!("{person} as {principal}"),
            None => principal.clone(),
        };
        show(
            "used by",
            &format!("{user}, last {action} at {}", iso8601(*time)),
        );
    }
    if users.len() > NAMES_SHOWN_MAX {
        show("", &format!("and {} more", users.len() - NAMES_SHOWN_MAX));
    }
    gaps.iter().for_each(|gap| show("", gap));
    users.len()
}

/// Uses standard error, like the question that can follow.
pub(super) fn show(title: &str, value: &str) {
    if !value.is_empty() {
        output::note(&format!("{title:<12}  {}", printable(value)));
    }
}

/// Returns its time, if there is one.
fn show_last_use(customer: &mut Customer, arn: &str) -> Result<Option<UnixMillis>, Failed> {
    customer.use_service(Service::KMS)?;
    let usage = customer.try_call("GetKeyLastUsage", &json!({ "KeyId": arn }))?;
    let last = member(&usage, "KeyLastUsage");
    let Some(time) = last.get("Timestamp").map(shown) else {
        let start = shown(member(&usage, "TrackingStartDate"));
        show("last use", &format!("none recorded since {start}"));
        return Ok(None);
    };
    show(
        "last use",
        &format!("{} at {time}", text(last, "Operation")),
    );
    Ok(Some(UnixMillis(
        time.parse::<Timestamp>()?.as_millisecond(),
    )))
}

/// Also returns why users can be missing.
fn find_users(
    customer: &mut Customer,
    arn: &str,
    start: UnixMillis,
) -> Result<(Users, BTreeSet<String>), Failed> {
    customer.switch_to(Service::STRONGROOM)?;
    let search = Search {
        start,
        end: None,
        outcome: Some(EventOutcome::Success),
        principal: None,
        resource: Some(arn),
    };
    let mut users = Users::new();
    let gaps = search.run(customer, |used| {
        let action = used.action.as_str().trim_start_matches("kms:");
        if used.resource.as_str() != arn || !USES.iter().any(|verb| action.starts_with(verb)) {
            return;
        }
        let person = used.person.as_ref().map(|name| name.as_str().to_owned());
        let user = (used.principal.as_str().to_owned(), person);
        let this = (used.time.0, action.to_owned());
        let last = users.entry(user).or_insert_with(|| this.clone());
        *last = this.max(last.clone());
    })?;
    Ok((users, gaps))
}
