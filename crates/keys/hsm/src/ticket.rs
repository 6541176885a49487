//! Tickets: sealed credentials with which a new connection joins an application and its login.

use strongroom_base::{Random, UnixMillis};
use strongroom_crypto::Unauthentic;
use strongroom_key_protocol::application::Role;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use crate::sealing::SealingKey;
use crate::users::User;

/// The age up to which a ticket is recent, in milliseconds: 12 hours.
const RECENT_MILLIS_MAX: i64 = 12 * 60 * 60 * 1000;
const TICKET_FORMAT: u8 = 2;
const TICKET_AAD: &[u8] = b"ticket";

/// The credential with which a connection joins an application.
pub(crate) struct Ticket {
    pub(crate) application: [u8; 16],
    /// The id of the logged-in user, or 0.
    pub(crate) user: u32,
    pub(crate) generation: u32,
    pub(crate) issued: i64,
    /// The id of the cluster that issued the ticket.
    pub(crate) issuer: String,
}

impl Ticket {
    pub(crate) fn seal(&self, key: &SealingKey, random: &dyn Random) -> Vec<u8> {
        let mut out = vec![TICKET_FORMAT];
        self.application.write(&mut out);
        self.user.write(&mut out);
        self.generation.write(&mut out);
        self.issued.write(&mut out);
        self.issuer.write(&mut out);
        key.seal(random, TICKET_AAD, &out)
    }

    /// Opens a ticket, or returns `None` if neither this cluster nor a clone issued it.
    pub(crate) fn open(key: &SealingKey, sealed: &[u8]) -> Option<Self> {
        let opened = key.open(TICKET_AAD, sealed);
        let bytes = opened.map_err(|Unauthentic| ()).ok()?;
        Self::read(bytes.expose()).ok()
    }

    /// Whether the ticket restores the login of its `user` in `cluster`.
    ///
    /// An old ticket, or one from a clone, proves only that its holder knew the password. It is
    /// accepted where that password would be, so that an idle application need not keep it.
    pub(crate) fn restores(&self, user: &User, cluster: &str, now: UnixMillis) -> bool {
        // A negative age means that the clock was set back, and is accepted.
        let is_recent = now.0.saturating_sub(self.issued) <= RECENT_MILLIS_MAX;
        let password_suffices = !user.requires_mfa() && !user.is_locked();
        user.generation() == self.generation
            && match is_recent {
                true => password_suffices || self.issuer == cluster,
                false => password_suffices && user.role == Role::CryptoUser,
            }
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
            issued: reader.field()?,
            issuer: reader.field()?,
        };
        reader.end()?;
        Ok(ticket)
    }
}
