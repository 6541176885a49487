//! Tracks the store's [`Position`] during this run of the key process. A *statement* is a position
//! that the key process has authenticated; the store and the anchor file each hold one. The
//! position is unknown until the store has been compared with its anchor. No sequence number is
//! issued twice, and the store cannot return to a position before the last confirmed one.
//!
//! An *epoch* here is unrelated to domain keys: it counts how often an operator has accepted a
//! store that did not match its anchor.

use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_crypto::hmac::HmacSha256;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::anchor::{Position, Statement};
use strongroom_key_protocol::command::{Fit, Found};
use strongroom_key_protocol::wire::{decode, encode};

use super::Outcome;
use crate::keys::domain::Domain;

/// The positions that this process has issued and confirmed.
#[derive(Default)]
pub(super) struct Anchor(Mutex<State>);

#[derive(Default)]
struct State {
    /// Whether the store was found to match its anchor.
    is_compared: bool,
    last: Option<SequenceBounds>,
}

/// The bounds of the store's sequence number: `committed` is the last number that the store is
/// known to have committed, and `issued` is the highest number issued.
#[derive(Clone, Copy)]
struct SequenceBounds {
    epoch: u32,
    committed: u64,
    issued: u64,
}

/// Returns the initial position of a store. `root` is the digest of its rows, and `seal` the
/// version of `hsm.seal`.
pub(super) fn first_of(root: [u8; 32], seal: u64) -> Position {
    Position {
        epoch: 0,
        sequence: 0,
        root,
        base: 0,
        seal,
    }
}

/// The store's root, and the positions that the statements in the store and in the anchor give. A
/// position is `None` if its statement is missing or not authentic.
pub(super) struct Verified {
    root: [u8; 32],
    store: Option<Position>,
    anchor: Option<Position>,
}

/// Issues and verifies the statements of one domain.
pub(super) struct StatementSigner {
    domain: [u8; 16],
    key: HmacSha256,
}

impl StatementSigner {
    pub(super) fn new(domain: &Domain) -> Self {
        let key = domain.derived(b"strongroom anchor-statement v1");
        Self {
            domain: domain.id(),
            key: HmacSha256::new(key.expose()),
        }
    }

    pub(super) fn sign(&self, position: Position) -> Vec<u8> {
        let signed = Statement::signed_bytes(&self.domain, &position);
        encode(&Statement {
            domain: self.domain,
            position,
            tag: self.key.sign(&[&signed]),
        })
    }

    /// Returns the position in `bytes`, if they are an authentic statement of this domain.
    pub(super) fn read(&self, bytes: &[u8]) -> Option<Position> {
        let statement: Statement = decode(bytes).ok()?;
        let signed = Statement::signed_bytes(&statement.domain, &statement.position);
        let is_ours =
            statement.domain == self.domain && self.key.verify(&[&signed], &statement.tag).is_ok();
        is_ours.then_some(statement.position)
    }

    pub(super) fn verify(&self, found: &Found<'_>) -> Verified {
        let slots = [found.first, found.second];
        let slots = slots.into_iter().filter_map(|slot| self.read(slot));
        Verified {
            root: found.root,
            store: self.read(found.store),
            anchor: slots.max_by_key(Position::age),
        }
    }
}

impl Verified {
    /// Compares the store with the anchor. Also checks that neither has recorded a later version of
    /// `hsm.seal` than `seal`, the version in use.
    pub(super) fn fit(&self, seal: u64) -> Fit {
        let fit = match (&self.store, &self.anchor) {
            (_, None) => Fit::AnchorMissing,
            (None, Some(anchor)) => self.fit_first(anchor),
            (Some(store), Some(anchor)) => self.fit_both(store, anchor),
        };
        let both = self.store.iter().chain(&self.anchor);
        match fit {
            Fit::Fits if both.map(|one| one.seal).any(|stated| seal < stated) => Fit::SealBehind,
            fit => fit,
        }
    }

    /// A store without a statement matches only if it never had a commit.
    fn fit_first(&self, anchor: &Position) -> Fit {
        if anchor.sequence == 0 && self.root == anchor.root {
            Fit::Fits
        } else {
            Fit::StoreUnstated
        }
    }

    fn fit_both(&self, store: &Position, anchor: &Position) -> Fit {
        if store.epoch != anchor.epoch || store.sequence < anchor.sequence {
            return Fit::StoreBehind;
        }
        if store.sequence == anchor.sequence {
            return if store == anchor {
                self.fit_root(store)
            } else {
                // Another run of the key process issued the same sequence, for a commit that was
                // never acknowledged.
                Fit::StoreBehind
            };
        }
        if store.base == anchor.sequence {
            // A crash occurred after the store committed but before the anchor was written. The
            // changes beyond the anchor's position were never acknowledged.
            self.fit_root(store)
        } else {
            Fit::AnchorBehind
        }
    }

    fn fit_root(&self, store: &Position) -> Fit {
        if store.root == self.root {
            Fit::Fits
        } else {
            Fit::StoreChanged
        }
    }

    /// Returns the sequence of the store's statement, or 0 if it has none.
    pub(super) fn store_sequence(&self) -> u64 {
        self.store.map_or(0, |store| store.sequence)
    }

    /// Returns the store's position. It is meaningful only if the store matches its anchor.
    pub(super) fn position(&self) -> Option<Position> {
        self.store.or(self.anchor)
    }

    fn known(&self) -> impl Iterator<Item = &Position> {
        self.store.iter().chain(&self.anchor)
    }
}

impl Anchor {
    /// Returns whether the store matches its anchor, which every command that uses a key requires.
    pub(super) fn is_compared(&self) -> bool {
        self.state().is_compared
    }

    /// Compares the store with its anchor, and with the positions that this process has issued. If
    /// they match, this process takes the store's position as the last committed one.
    pub(super) fn compare(&self, genuine: &Verified, seal: u64) -> Fit {
        let mut state = self.state();
        let fit = match genuine.fit(seal) {
            Fit::Fits => state.fit(genuine),
            fit => fit,
        };
        state.is_compared = fit == Fit::Fits;
        if let (Fit::Fits, Some(position)) = (fit, genuine.position()) {
            state.continue_from(&position);
        }
        fit
    }

    /// Records that the store has committed the sequence number `base`, and issues the next
    /// position.
    pub(super) fn advance(&self, base: u64, root: [u8; 32], seal: u64) -> Outcome<Position> {
        let mut state = self.state();
        if !state.is_compared {
            return Err(Code::Unanchored);
        }
        let last = state.last.as_mut().ok_or(Code::Unanchored)?;
        if base < last.committed || base > last.issued {
            return Err(Code::AnchorRefused);
        }
        last.committed = base;
        last.issued = last.issued.checked_add(1).ok_or(Code::AnchorRefused)?;
        Ok(Position {
            epoch: last.epoch,
            sequence: last.issued,
            root,
            base,
            seal,
        })
    }

    /// Accepts a mismatched store for an operator: issues a position for its present rows, in a new
    /// epoch and later than all known positions. Fails if the store was found to match its anchor.
    pub(super) fn accept(&self, genuine: &Verified, seal: u64) -> Outcome<Position> {
        let mut state = self.state();
        if state.is_compared {
            return Err(Code::AnchorRefused);
        }
        let (epoch, _) = state.newest(genuine).unwrap_or_default();
        let issued = state.last.map(|last| last.issued);
        let sequences = genuine.known().map(|one| one.sequence).chain(issued);
        let base = sequences.max().unwrap_or_default();
        let position = Position {
            epoch: epoch.checked_add(1).ok_or(Code::AnchorRefused)?,
            sequence: base.checked_add(1).ok_or(Code::AnchorRefused)?,
            root: genuine.root,
            base,
            seal,
        };
        state.continue_from(&position);
        Ok(position)
    }

    /// Takes `position`, which this process created, as the last committed one. The store then
    /// counts as matching its anchor, without a comparison.
    pub(super) fn begin(&self, position: &Position) {
        let mut state = self.state();
        state.continue_from(position);
        state.is_compared = true;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Within one run, the store's sequence must lie between the confirmed and the highest issued
    /// one.
    fn fit(&self, genuine: &Verified) -> Fit {
        let (Some(last), Some(store)) = (self.last, genuine.position()) else {
            return Fit::Fits;
        };
        if store.epoch == last.epoch && (last.committed..=last.issued).contains(&store.sequence) {
            Fit::Fits
        } else {
            Fit::StoreBehind
        }
    }

    fn continue_from(&mut self, position: &Position) {
        let issued = self.last.map_or(0, |last| last.issued);
        self.last = Some(SequenceBounds {
            epoch: position.epoch,
            committed: position.sequence,
            issued: issued.max(position.sequence),
        });
    }

    fn newest(&self, genuine: &Verified) -> Option<(u32, u64)> {
        let issued = self.last.map(|last| (last.epoch, last.issued));
        genuine.known().map(Position::age).chain(issued).max()
    }
}
