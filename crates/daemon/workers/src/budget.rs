//! Shares something that its users hold for long, such as memory. An owner's excess is refused
//! instead of queued, because a waiting owner would keep what it already has.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// An amount that any owner may use, and a reserve for owners that use less than is left of it.
pub struct Budget<O> {
    common: usize,
    reserve: usize,
    usage: Mutex<Usage<O>>,
}

/// A part of a budget, until it is dropped.
pub struct Reservation<O: Clone + Eq + Hash> {
    budget: Arc<Budget<O>>,
    held: Mutex<(O, usize)>,
}

/// The owner has used up its share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exhausted;

struct Usage<O> {
    total: usize,
    by_owner: HashMap<O, usize>,
}

impl<O: Clone + Eq + Hash> Budget<O> {
    /// Creates a budget of `common + reserve` in all.
    pub fn new(common: usize, reserve: usize) -> Arc<Self> {
        Arc::new(Self {
            common,
            reserve,
            usage: Mutex::new(Usage {
                total: 0,
                by_owner: HashMap::new(),
            }),
        })
    }

    /// Reserves `amount` for `owner`.
    pub fn take(self: &Arc<Self>, owner: O, amount: usize) -> Result<Reservation<O>, Exhausted> {
        self.add(&mut lock(&self.usage), &owner, amount)?;
        Ok(Reservation {
            budget: Arc::clone(self),
            held: Mutex::new((owner, amount)),
        })
    }

    fn add(&self, usage: &mut Usage<O>, owner: &O, amount: usize) -> Result<(), Exhausted> {
        if amount == 0 {
            return Ok(());
        }
        let total = usage.total + amount;
        let own = usage.by_owner.get(owner).unwrap_or(&0) + amount;
        if total > self.common && total + own > self.common + self.reserve {
            return Err(Exhausted);
        }
        usage.total = total;
        usage.by_owner.insert(owner.clone(), own);
        Ok(())
    }
}

impl<O: Clone + Eq + Hash> Reservation<O> {
    /// Returns whom it is counted for.
    pub fn owner(&self) -> O {
        lock(&self.held).0.clone()
    }

    /// Changes the owner and the amount. After a failure, it holds nothing.
    pub fn set(&self, owner: O, amount: usize) -> Result<(), Exhausted> {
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
    pub fn release(&self) {
        let (owner, amount) = &mut *lock(&self.held);
        lock(&self.budget.usage).subtract(owner, std::mem::take(amount));
    }
}

impl<O: Clone + Eq + Hash> Drop for Reservation<O> {
    fn drop(&mut self) {
        self.release();
    }
}

impl<O: Eq + Hash> Usage<O> {
    fn subtract(&mut self, owner: &O, amount: usize) {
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
