//! The nonces of the requests for approval that have been used and have not expired. The record is
//! written in the transaction of the approved command, so a request works once in the whole cluster.

use strongroom_approval::{LIFETIME, Nonce, Request};
use strongroom_base::UnixMillis;
use strongroom_key_protocol::application::Objection;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

/// The maximum number of entries. They fit into one transaction with the largest object.
const ENTRIES_MAX: usize = 512;
const FORMAT: u8 = 1;

/// The used requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UsedRequests {
    /// The latest expiry among the entries that were dropped. Requests that expire no later are
    /// refused, even by an HSM whose clock is behind.
    dropped_until: i64,
    /// Every request is bound to this number, so raising it voids all earlier ones.
    generation: u32,
    /// The nonce and expiry of each request.
    entries: Vec<(Nonce, i64)>,
}

impl UsedRequests {
    /// Returns the record that applies at `now`. Entries that were dropped while a clock was ahead
    /// would make even a new request count as expired, so an empty generation then begins.
    pub(crate) fn at(&self, now: UnixMillis) -> Self {
        let is_ahead = UnixMillis(self.dropped_until).seconds() >= now.plus(LIFETIME).seconds();
        match self.generation.checked_add(1) {
            Some(generation) if is_ahead => Self {
                generation,
                ..Self::default()
            },
            _ => self.clone(),
        }
    }

    pub(crate) fn generation(&self) -> u32 {
        self.generation
    }

    /// Checks that `request` has not been used.
    ///
    /// # Errors
    /// [`Objection::Used`], or [`Objection::Expired`] if its entry may have been dropped.
    pub(crate) fn check(&self, request: &Request) -> Result<(), Objection> {
        let nonce = request.nonce();
        if self.entries.iter().any(|(used, _)| *used == nonce) {
            return Err(Objection::Used);
        }
        match request.expires().0 > self.dropped_until {
            true => Ok(()),
            false => Err(Objection::Expired),
        }
    }

    /// Returns a copy with `request`, and without the entries that have expired at `now`.
    ///
    /// # Errors
    /// Those of [`Self::check`], and [`Objection::TooManyUsed`].
    pub(crate) fn with(&self, request: &Request, now: UnixMillis) -> Result<Self, Objection> {
        self.check(request)?;
        let entries = self.entries.iter().copied();
        let (dropped, mut entries): (Vec<_>, Vec<_>) =
            entries.partition(|(_, expires)| *expires <= now.0);
        if entries.len() >= ENTRIES_MAX {
            return Err(Objection::TooManyUsed);
        }
        entries.push((request.nonce(), request.expires().0));
        let expiries = dropped.into_iter().map(|(_, expires)| expires);
        Ok(Self {
            dropped_until: expiries.fold(self.dropped_until, i64::max),
            generation: self.generation,
            entries,
        })
    }

    /// Encodes the entries as format ‖ dropped until ‖ generation ‖ (nonce ‖ expiry)*.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.dropped_until.write(&mut out);
        self.generation.write(&mut out);
        for (nonce, expires) in &self.entries {
            nonce.write(&mut out);
            expires.write(&mut out);
        }
        out
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// [`Malformed`] if the bytes are invalid or in an unknown format.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let mut used = Self {
            dropped_until: reader.field()?,
            generation: reader.field()?,
            entries: Vec::new(),
        };
        while reader.end().is_err() {
            used.entries.push((reader.field()?, reader.field()?));
        }
        Ok(used)
    }
}

#[cfg(test)]
mod tests;
