//! The limits on what the clients of one binding can store. Orders are counted in the leader's
//! memory.

use std::collections::HashMap;
use std::sync::Mutex;

use strongroom_pki::acme::{Problem, ProblemType};

use crate::kms::Kms;
use crate::services::acm::records::{AcmeAccountRecord, BindingRecord};
use crate::threads::sharded::locked;

/// The maximum number of accounts that are registered with one binding.
pub(in crate::services::acm) const ACCOUNTS_MAX: usize = 10_000;
/// The maximum number of orders of one account in an hour.
pub(in crate::services::acm) const ACCOUNT_ORDERS_MAX: usize = 1_000;
/// The maximum number of orders of all accounts of one binding in an hour.
pub(in crate::services::acm) const BINDING_ORDERS_MAX: usize = 10_000;

const HOUR_SECONDS: i64 = 60 * 60;

/// The orders of the current hour.
#[derive(Default)]
struct Orders {
    /// When the hour ends, in seconds of domain time.
    end: i64,
    /// The counts, by the id of an account or of a binding.
    counts: HashMap<String, usize>,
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

/// Counts an order of `account`. Errors: `rateLimited`.
pub(super) fn count_order(kms: &Kms, account: &AcmeAccountRecord) -> Result<(), Problem> {
    let (orders, now) = (
        kms.extensions.get::<Mutex<Orders>>(),
        kms.domain_time().seconds(),
    );
    let mut orders = locked(&orders);
    if now >= orders.end {
        orders.counts.clear();
        orders.end = now + HOUR_SECONDS;
    }
    let limits = [
        (&account.id, ACCOUNT_ORDERS_MAX, "This account has"),
        (
            &account.binding,
            BINDING_ORDERS_MAX,
            "The accounts of this binding have",
        ),
    ];
    for (id, limit, subject) in limits {
        if orders.counts.get(id).is_some_and(|count| *count >= limit) {
            let wait = orders.end - now;
            let detail =
                format!("{subject} placed {limit} orders in an hour. Retry in {wait} seconds.");
            return Err(Problem::new(ProblemType::RateLimited, detail));
        }
    }
    for (id, ..) in limits {
        *orders.counts.entry(id.clone()).or_default() += 1;
    }
    Ok(())
}
