//! The limits on what the clients of one binding can write to the store and the audit log. The
//! hourly counts are in the leader's memory.

use std::collections::HashMap;
use std::sync::Mutex;

use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_pki::acme::{Problem, ProblemType};

use crate::acm::records::{AcmeAccountRecord, BindingRecord};

/// The maximum number of accounts that are registered with one binding.
pub(in crate::acm) const ACCOUNTS_MAX: usize = 10_000;
/// The maximum number of orders and account updates of one account in an hour.
pub(in crate::acm) const ACCOUNT_CHANGES_MAX: usize = 1_000;
/// The same for all accounts of one binding.
pub(in crate::acm) const BINDING_CHANGES_MAX: usize = 10_000;
/// A change counts once more for each this many bytes of its payload.
const CHANGE_BYTES: usize = 2048;
/// The maximum number of one sender's refusals that are audited in an hour.
const SENDER_REFUSALS_MAX: usize = 100;
/// The same for all accounts of one binding.
const BINDING_REFUSALS_MAX: usize = 1_000;

const HOUR_SECONDS: i64 = 60 * 60;

/// The sender of a refused request.
#[derive(Clone, Copy)]
pub(super) enum Sender<'s> {
    Account(&'s AcmeAccountRecord),
    /// A deactivated or revoked account. Its earlier refusals do not count.
    Closed(&'s AcmeAccountRecord),
    /// Anyone without an account, counted by the id of the binding or endpoint that they named.
    Anonymous(&'s str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Counter {
    Changes,
    Refusals,
    ClosedRefusals,
    AnonymousRefusals,
}

/// The counts of the current hour.
#[derive(Default)]
struct Hour {
    /// When the hour ends, in seconds of domain time.
    end: i64,
    /// The counts, by the id of an account, a binding or an endpoint.
    counts: HashMap<(Counter, String), usize>,
}

/// A limit that was reached.
struct Reached {
    limit: usize,
    seconds_left: i64,
}

/// Counts a registration in `binding`. Errors: `rateLimited`.
pub(super) fn count_account(binding: &mut BindingRecord) -> Result<(), Problem> {
    let count = binding.accounts.unwrap_or_default();
    if count >= ACCOUNTS_MAX {
        let detail =
            format!("A binding registers at most {ACCOUNTS_MAX} accounts. Create another.");
        return Err(Problem::new(ProblemType::RateLimited, detail));
    }
    binding.accounts = Some(count + 1);
    Ok(())
}

/// Counts an order or an update of `account`. An order is finalized, deactivated and revoked at
/// most once, so those requests need no count. Errors: `rateLimited`.
pub(super) fn count_change(
    core: &Core,
    account: &AcmeAccountRecord,
    payload: &[u8],
) -> Result<(), Problem> {
    let limits = [
        (account.id.as_str(), ACCOUNT_CHANGES_MAX),
        (account.binding.as_str(), BINDING_CHANGES_MAX),
    ];
    let amount = 1 + payload.len() / CHANGE_BYTES;
    count(core, Counter::Changes, &limits, amount).map_err(|reached| {
        let (limit, seconds_left) = (reached.limit, reached.seconds_left);
        let subject = match limit {
            ACCOUNT_CHANGES_MAX => "This account has",
            _ => "The accounts of this binding have",
        };
        let detail = format!(
            "{subject} sent {limit} orders and updates in an hour. Retry in {seconds_left} seconds."
        );
        Problem {
            retry_after: Some(seconds_left),
            ..Problem::new(ProblemType::RateLimited, detail)
        }
    })
}

/// Counts a refusal, and returns whether it is audited.
pub(super) fn count_refusal(core: &Core, sender: Sender<'_>) -> bool {
    let (counter, id, binding) = match sender {
        Sender::Account(it) => (Counter::Refusals, it.id.as_str(), Some(&it.binding)),
        Sender::Closed(it) => (Counter::ClosedRefusals, it.id.as_str(), Some(&it.binding)),
        Sender::Anonymous(id) => (Counter::AnonymousRefusals, id, None),
    };
    let mut limits = vec![(id, SENDER_REFUSALS_MAX)];
    limits.extend(binding.map(|id| (id.as_str(), BINDING_REFUSALS_MAX)));
    count(core, counter, &limits, 1).is_ok()
}

/// Adds `amount` to the count of each id, unless one of them has reached its limit.
fn count(
    core: &Core,
    counter: Counter,
    limits: &[(&str, usize)],
    amount: usize,
) -> Result<(), Reached> {
    let now = core.domain_time().seconds();
    let hour = core.extensions.get::<Mutex<Hour>>();
    let mut hour = locked(&hour);
    if now >= hour.end {
        hour.counts.clear();
        hour.end = now + HOUR_SECONDS;
    }
    for &(id, limit) in limits {
        let count = hour.counts.get(&(counter, id.to_owned()));
        if count.is_some_and(|count| *count >= limit) {
            let seconds_left = hour.end - now;
            return Err(Reached {
                limit,
                seconds_left,
            });
        }
    }
    for &(id, limit) in limits {
        let count = hour.counts.entry((counter, id.to_owned())).or_default();
        *count += amount;
        if *count >= limit {
            tracing::warn!(id, ?counter, "an ACME client has reached an hourly limit");
        }
    }
    Ok(())
}
