//! The limits on what the clients of one binding can write to the store and the audit log. The
//! hourly counts are in the leader's memory.

use std::collections::HashMap;
use std::sync::Mutex;

use strongroom_pki::acme::{Problem, ProblemType};

use crate::kms::Kms;
use crate::services::acm::records::{AcmeAccountRecord, BindingRecord};
use crate::threads::sharded::locked;

/// The maximum number of accounts that are registered with one binding.
pub(in crate::services::acm) const ACCOUNTS_MAX: usize = 10_000;
/// The maximum number of orders and account updates of one account in an hour.
pub(in crate::services::acm) const ACCOUNT_CHANGES_MAX: usize = 1_000;
/// The same for all accounts of one binding.
pub(in crate::services::acm) const BINDING_CHANGES_MAX: usize = 10_000;
/// The maximum number of one sender's refusals that are audited in an hour.
const SENDER_REFUSALS_MAX: usize = 100;
/// The same for all accounts of one binding.
const BINDING_REFUSALS_MAX: usize = 1_000;

const HOUR_SECONDS: i64 = 60 * 60;

/// The sender of a refused request.
#[derive(Clone, Copy)]
pub(super) enum Sender<'s> {
    Account(&'s AcmeAccountRecord),
    /// Anyone without an account, counted by the id of the binding or endpoint that they named.
    Anonymous(&'s str),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Counter {
    Changes,
    Refusals,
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
pub(super) fn count_change(kms: &Kms, account: &AcmeAccountRecord) -> Result<(), Problem> {
    let limits = [
        (account.id.as_str(), ACCOUNT_CHANGES_MAX),
        (account.binding.as_str(), BINDING_CHANGES_MAX),
    ];
    count(kms, Counter::Changes, &limits).map_err(|Reached { limit, seconds_left }| {
        let subject = match limit {
            ACCOUNT_CHANGES_MAX => "This account has",
            _ => "The accounts of this binding have",
        };
        let detail = format!(
            "{subject} sent {limit} orders and updates in an hour. Retry in {seconds_left} seconds."
        );
        Problem::new(ProblemType::RateLimited, detail)
    })
}

/// Counts a refusal, and returns whether it is audited.
pub(super) fn count_refusal(kms: &Kms, sender: Sender<'_>) -> bool {
    let counted = match sender {
        Sender::Account(account) => {
            let limits = [
                (account.id.as_str(), SENDER_REFUSALS_MAX),
                (account.binding.as_str(), BINDING_REFUSALS_MAX),
            ];
            count(kms, Counter::Refusals, &limits)
        }
        Sender::Anonymous(id) => count(
            kms,
            Counter::AnonymousRefusals,
            &[(id, SENDER_REFUSALS_MAX)],
        ),
    };
    counted.is_ok()
}

/// Increments the count of each id, unless one of them has reached its limit.
fn count(kms: &Kms, counter: Counter, limits: &[(&str, usize)]) -> Result<(), Reached> {
    let now = kms.domain_time().seconds();
    let hour = kms.extensions.get::<Mutex<Hour>>();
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
    for &(id, _) in limits {
        *hour.counts.entry((counter, id.to_owned())).or_default() += 1;
    }
    Ok(())
}
