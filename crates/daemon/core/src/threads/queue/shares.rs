//! Decides which waiting call gets the next turn, by start-time fair queueing over parties. It
//! reads no clock and takes no lock.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

use strongroom_base::id::AccountId;

/// Once a queue has this many parties, it forgets the parties that have no calls, and their usage.
const REMEMBERED_MAX: usize = 256;

/// The owner of a fair share of each resource. A queue balances the usage of its parties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Party {
    /// The ordinary calls of an account.
    Account(AccountId),
    /// The calls of an account that end access or cancel a deletion.
    Revocations(AccountId),
    /// All unsigned requests. They must not spend the share of the account that they name.
    Anonymous,
    /// Operators' commands and background jobs.
    Server,
}

/// How many turns may run now.
#[derive(Clone, Copy)]
pub(super) struct Capacity {
    pub(super) slots: usize,
    /// The number of extra turns for parties that have no running turn.
    pub(super) reserve: usize,
    /// Whether each party has `slots` of its own.
    pub(super) is_per_party: bool,
}

#[derive(Default)]
pub(super) struct Shares {
    shares: Vec<Share>,
    /// The virtual time: the usage of the party that was next in line when a turn last started. An
    /// idle party's usage is raised to this value when it returns, so that the party cannot save up
    /// credit.
    clock: Duration,
    /// The turns that occupy a slot or the reserve.
    running: usize,
    waiting: usize,
    last_ticket: u64,
}

struct Share {
    party: Party,
    used: Duration,
    running: usize,
    /// In the order of their tickets.
    waiters: VecDeque<Waiter>,
}

struct Waiter {
    ticket: u64,
    cost: Option<Duration>,
    waker: Option<Waker>,
}

impl Party {
    /// Returns whether the party's next turn starts at once, however full the queue is, provided
    /// that the party has no running turn.
    pub(super) fn is_urgent(self) -> bool {
        matches!(self, Self::Revocations(_) | Self::Server)
    }

    /// Returns whether the parties are different clients. `Server` competes with nobody.
    fn competes_with(self, other: Self) -> bool {
        use Party::{Account, Anonymous, Revocations, Server};
        match (self, other) {
            (Account(one) | Revocations(one), Account(other) | Revocations(other)) => one != other,
            (Server, _) | (_, Server) | (Anonymous, Anonymous) => false,
            (Anonymous, _) | (_, Anonymous) => true,
        }
    }
}

impl Capacity {
    /// Returns whether a slot is free for `share`. `running` is the number of slots that all
    /// parties occupy.
    fn has_slot(self, share: &Share, running: usize) -> bool {
        match self.is_per_party {
            true => share.running < self.slots,
            false => running < self.slots,
        }
    }
}

impl Share {
    fn calls(&self) -> usize {
        self.running + self.waiters.len()
    }

    /// Returns whether the party's next turn starts even if no slot is free. Such a turn occupies
    /// no slot, so it cannot starve other parties.
    fn bypasses_limit(&self) -> bool {
        self.running == 0 && self.party.is_urgent()
    }

    fn position(&self, ticket: u64) -> Option<usize> {
        let found = self
            .waiters
            .binary_search_by_key(&ticket, |waiter| waiter.ticket);
        found.ok()
    }
}

impl Shares {
    /// Returns how many calls of `party` run or wait.
    pub(super) fn calls_of(&self, party: Party) -> usize {
        let share = self.shares.iter().find(|share| share.party == party);
        share.map_or(0, Share::calls)
    }

    /// Returns whether a competitor of `party` has more than `calls` calls.
    pub(super) fn has_busy_competitor(&self, party: Party, calls: usize) -> bool {
        let mut shares = self.shares.iter();
        shares.any(|share| share.calls() > calls && share.party.competes_with(party))
    }

    /// Starts a turn if a slot is free and no call waits. Otherwise returns a ticket, which
    /// identifies the call while it waits.
    pub(super) fn enter(
        &mut self,
        party: Party,
        cost: Option<Duration>,
        capacity: Capacity,
    ) -> Option<u64> {
        if self.share(party).is_none() {
            self.add(party);
        }
        let share = self.shares.iter_mut().find(|share| share.party == party)?;
        if share.waiters.is_empty() {
            share.used = share.used.max(self.clock);
        }
        if self.waiting == 0 && capacity.has_slot(share, self.running) {
            self.clock = share.used;
            share.used += cost.unwrap_or_default();
            self.running += usize::from(!share.bypasses_limit());
            share.running += 1;
            return None;
        }
        self.last_ticket += 1;
        self.waiting += 1;
        share.waiters.push_back(Waiter {
            ticket: self.last_ticket,
            cost,
            waker: None,
        });
        Some(self.last_ticket)
    }

    /// Returns the place that holds the ticket's waker, if the ticket is still waiting.
    pub(super) fn waker(&mut self, party: Party, ticket: u64) -> Option<&mut Option<Waker>> {
        let share = self.share(party)?;
        let position = share.position(ticket)?;
        Some(&mut share.waiters.get_mut(position)?.waker)
    }

    /// Withdraws `ticket` if it is still waiting. Otherwise ends one turn of `party`, and charges
    /// the party `measured` for it.
    pub(super) fn leave(&mut self, party: Party, ticket: Option<u64>, measured: Duration) {
        let Some(share) = self.share(party) else {
            return;
        };
        if let Some(position) = ticket.and_then(|ticket| share.position(ticket)) {
            share.waiters.remove(position);
            self.waiting -= 1;
        } else {
            share.used += measured;
            share.running -= 1;
            let occupied = usize::from(!share.bypasses_limit());
            self.running -= occupied;
        }
    }

    /// Starts as many turns as fit, and returns their wakers.
    pub(super) fn dispatch(&mut self, capacity: Capacity) -> Vec<Waker> {
        let mut wakers = Vec::new();
        while self.waiting > 0
            && let Some(waiter) = self.start_next(capacity)
        {
            wakers.extend(waiter.waker);
        }
        wakers
    }

    fn start_next(&mut self, capacity: Capacity) -> Option<Waiter> {
        let least_used = |counts: fn(&Share) -> bool| {
            let shares = self.shares.iter().filter(|share| counts(share));
            shares.map(|share| share.used).min()
        };
        let of_waiting = least_used(|share| !share.waiters.is_empty())?;
        let of_active = least_used(|share| share.calls() > 0)?;
        let running = self.running;
        let has_reserve = self.running < capacity.slots + capacity.reserve;
        let may_start = |share: &&mut Share| {
            share.waiters.front().is_some_and(|waiter| {
                // Only the party with the least usage may take a turn from the reserve. A turn
                // without a fixed cost is exempt: such turns are charged only when they end, so the
                // usages of their parties cannot be compared yet.
                let is_due = waiter.cost.is_none() || share.used == of_active;
                capacity.has_slot(share, running)
                    || share.bypasses_limit()
                    || (share.running == 0 && has_reserve && is_due)
            })
        };
        let share = self
            .shares
            .iter_mut()
            .filter(may_start)
            .min_by_key(|share| (share.used, share.calls()))?;
        let waiter = share.waiters.pop_front()?;
        share.used += waiter.cost.unwrap_or_default();
        self.running += usize::from(!share.bypasses_limit());
        share.running += 1;
        self.clock = self.clock.max(of_waiting);
        self.waiting -= 1;
        Some(waiter)
    }

    fn add(&mut self, party: Party) {
        let remembers = self.waiting > 0 && self.shares.len() < REMEMBERED_MAX;
        self.shares
            .retain(|share| share.calls() > 0 || (remembers && share.used > self.clock));
        self.shares.push(Share {
            party,
            used: self.clock,
            running: 0,
            waiters: VecDeque::new(),
        });
    }

    fn share(&mut self, party: Party) -> Option<&mut Share> {
        self.shares.iter_mut().find(|share| share.party == party)
    }
}
