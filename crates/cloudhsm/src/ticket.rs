//! Tickets: sealed credentials with which a new connection joins an application and its login.

use strongroom_base::{Random, UnixMillis};
use strongroom_crypto::Unauthentic;
use strongroom_hsm_api::wire::{Field, Malformed, Reader};

use crate::sealing::SealingKey;

/// How long a ticket is good for, in milliseconds: 12 hours.
const TICKET_MILLIS_MAX: i64 = 12 * 60 * 60 * 1000;
const TICKET_FORMAT: u8 = 1;
const TICKET_BOUND: &[u8] = b"ticket";

/// What lets a connection join others.
pub(crate) struct Ticket {
    pub(crate) application: [u8; 16],
    /// 0 for nobody.
    pub(crate) user: u32,
    pub(crate) generation: u32,
    pub(crate) made: i64,
}

impl Ticket {
    pub(crate) fn seal(&self, key: &SealingKey, random: &dyn Random) -> Vec<u8> {
        let mut out = vec![TICKET_FORMAT];
        self.application.write(&mut out);
        self.user.write(&mut out);
        self.generation.write(&mut out);
        self.made.write(&mut out);
        key.seal(random, TICKET_BOUND, &out)
    }

    /// The ticket in `sealed`, if it is one of this cluster. An expired ticket still joins its
    /// application, which may stay connected for longer, but does not restore a login.
    pub(crate) fn open(key: &SealingKey, sealed: &[u8], now: UnixMillis) -> Option<Self> {
        let opened = key.open(TICKET_BOUND, sealed);
        let bytes = opened.map_err(|Unauthentic| ()).ok()?;
        let mut ticket = Self::read(bytes.expose()).ok()?;
        let age = now.0.saturating_sub(ticket.made);
        // A clock that went back is no reason to refuse.
        if age > TICKET_MILLIS_MAX {
            ticket.user = 0;
        }
        Some(ticket)
    }

    fn read(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != TICKET_FORMAT {
            return Err(Malformed);
        }
        let ticket = Self {
            application: reader.field()?,
            user: reader.field()?,
            generation: reader.field()?,
            made: reader.field()?,
        };
        reader.end()?;
        Ok(ticket)
    }
}
