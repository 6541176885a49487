//! Shares the gateway's requests and memory. A transfer lasts as long as its client likes, so an
//! owner's excess is refused instead of queued.
//!
//! INVARIANT: everything in use has an owner from the start, so no phase of a request can crowd out
//! other owners.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http::header::{AUTHORIZATION, HOST};
use strongroom_aws::s3::{Code, Error};

/// What precedes the access key ID in a signature of version 4 or 2, in a header or a query.
const ACCESS_KEY_MARKERS: [&str; 3] = ["Credential=", "AWSAccessKeyId=", "AWS "];
/// IAM API, AccessKey.
const ACCESS_KEY_CHARS_MAX: usize = 128;

/// Whom a reservation is counted for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Owner {
    /// The access key that a request names. It is not verified.
    AccessKey(String),
    /// The account of an authorized request.
    Account(String),
    /// The host and first path segment of a request that names no key, such as a form.
    Bucket(String),
    /// All requests that were authorized without an account.
    Anonymous,
}

/// An amount that any owner may use, and a reserve for owners that use less than is left of it.
pub(crate) struct Budget {
    common: usize,
    reserve: usize,
    usage: Mutex<Usage>,
}

/// A part of a budget, until it is dropped.
pub(crate) struct Reservation {
    budget: Arc<Budget>,
    held: Mutex<(Owner, usize)>,
}

#[derive(Default)]
struct Usage {
    total: usize,
    by_owner: HashMap<Owner, usize>,
}

impl Owner {
    /// Returns the owner of a request that is not yet authorized.
    pub(crate) fn claimed_by<B>(request: &http::Request<B>) -> Self {
        let header = request.headers().get(AUTHORIZATION);
        let signature = header.map_or(request.uri().query(), |value| value.to_str().ok());
        let mut markers = ACCESS_KEY_MARKERS.into_iter();
        match markers.find_map(|marker| signature?.split_once(marker)) {
            Some((_, rest)) => {
                let id = rest.chars().take_while(|char| !"/%&:".contains(*char));
                Self::AccessKey(id.take(ACCESS_KEY_CHARS_MAX).collect())
            }
            None => {
                let host = request.headers().get(HOST);
                let host = host.and_then(|value| value.to_str().ok());
                let segment = request.uri().path().split('/').nth(1);
                Self::Bucket([host, segment].map(Option::unwrap_or_default).join("/"))
            }
        }
    }
}

impl Budget {
    pub(crate) fn new(common: usize, reserve: usize) -> Arc<Self> {
        Arc::new(Self {
            common,
            reserve,
            usage: Mutex::default(),
        })
    }

    /// Reserves `amount` for `owner`. Fails with SlowDown.
    pub(crate) fn take(
        self: &Arc<Self>,
        owner: Owner,
        amount: usize,
    ) -> Result<Reservation, Error> {
        self.add(&mut lock(&self.usage), &owner, amount)?;
        Ok(Reservation {
            budget: Arc::clone(self),
            held: Mutex::new((owner, amount)),
        })
    }

    fn add(&self, usage: &mut Usage, owner: &Owner, amount: usize) -> Result<(), Error> {
        if amount == 0 {
            return Ok(());
        }
        let total = usage.total + amount;
        let own = usage.by_owner.get(owner).unwrap_or(&0) + amount;
        if total > self.common && total + own > self.common + self.reserve {
            return Err(Code::SlowDown.into());
        }
        usage.total = total;
        usage.by_owner.insert(owner.clone(), own);
        Ok(())
    }
}

impl Reservation {
    pub(crate) fn owner(&self) -> Owner {
        lock(&self.held).0.clone()
    }

    /// Changes the owner and the amount. Fails with SlowDown, and then holds nothing.
    pub(crate) fn set(&self, owner: Owner, amount: usize) -> Result<(), Error> {
        let (held_by, held) = &mut *lock(&self.held);
        if *held_by == owner && *held == amount {
            return Ok(());
        }
        let mut usage = lock(&self.budget.usage);
        usage.subtract(held_by, std::mem::take(held));
        self.budget.add(&mut usage, &owner, amount)?;
        (*held_by, *held) = (owner, amount);
        Ok(())
    }

    /// Returns the amount to the budget.
    pub(crate) fn release(&self) {
        let (owner, amount) = &mut *lock(&self.held);
        lock(&self.budget.usage).subtract(owner, std::mem::take(amount));
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release();
    }
}

impl Usage {
    fn subtract(&mut self, owner: &Owner, amount: usize) {
        self.total -= amount;
        if let Some((owner, own)) = self.by_owner.remove_entry(owner)
            && own > amount
        {
            self.by_owner.insert(owner, own - amount);
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
