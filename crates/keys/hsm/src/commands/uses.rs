//! Counts the uses of keys. Authorization reports each key that a command asks for, and the outcome
//! of the whole command decides whether those uses count as allowed or as denied.

use std::cell::Cell;
use std::num::NonZeroU64;

use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::Mechanism;
use strongroom_key_protocol::uses::KeyUse;

use super::RequestContext;
use crate::authorization::{Action, is_visible};
use crate::connection::Connection;
use crate::hsm::Hsm;
use crate::mechanisms;
use crate::objects::{Object, is_key};
use crate::source::Source;
use crate::uses::Subject;

/// The maximum number of uses by one command. Wrapping and HKDF need two.
const REQUESTED_MAX: usize = 4;

/// A kind of use, and the token key. The key is `None` for a session key.
type RequestedUse = (KeyUse, Option<NonZeroU64>);

/// The distinct uses that one command has asked for.
#[derive(Default)]
pub(super) struct RequestedUses([Cell<Option<RequestedUse>>; REQUESTED_MAX]);

impl RequestedUses {
    fn add(&self, requested: RequestedUse) {
        let mut places = self.0.iter();
        let place = places.find(|place| place.get().is_none_or(|known| known == requested));
        debug_assert!(place.is_some(), "a command uses too many keys");
        if let Some(place) = place {
            place.set(Some(requested));
        }
    }

    pub(super) fn clear(&self) {
        self.0.iter().for_each(|place| place.set(None));
    }
}

impl RequestContext<'_> {
    /// Notes that the command asks for `action` on `object`. An unknown handle names no key, so
    /// guessing handles fills no table.
    pub(super) fn note_use(&self, action: Action, object: Option<&Object>) {
        let Some(object) = object else {
            return;
        };
        let kind = match action {
            Action::Encrypt => KeyUse::Encrypt,
            Action::Decrypt => KeyUse::Decrypt,
            Action::Sign => KeyUse::Sign,
            Action::Verify => KeyUse::Verify,
            Action::Wrap => KeyUse::Wrap,
            Action::Unwrap => KeyUse::Unwrap,
            Action::Derive => KeyUse::Derive,
            Action::Encapsulate => KeyUse::Encapsulate,
            Action::Decapsulate => KeyUse::Decapsulate,
            Action::Reveal | Action::BeWrapped | Action::Replicate => KeyUse::Export,
            Action::Copy => KeyUse::Copy,
            // The library reads a key before it uses it, so it gets no further with a hidden key.
            Action::Read if !is_visible(self.caller, object) => KeyUse::Read,
            Action::Read | Action::Modify | Action::Share | Action::Destroy => return,
        };
        if is_key(object.class()) {
            self.requested_uses.add((kind, object.token_key()));
        }
    }

    /// Looks up the mechanism for `action` on `key`. A refusal counts as a denied use of that key.
    pub(super) fn mechanism(
        &self,
        number: u32,
        required_use: u32,
        action: Action,
        key: u64,
    ) -> Result<&'static Mechanism, ErrorCode> {
        mechanisms::find(self.mode(), number, required_use)
            .inspect_err(|_| self.note_use(action, self.object(key).as_deref()))
    }
}

impl Hsm {
    /// Counts the uses of a command that has succeeded, or has failed with `error`.
    pub(super) fn count_uses(
        &self,
        context: &RequestContext<'_>,
        connection: &Connection,
        error: Option<&ErrorCode>,
    ) {
        for (kind, key) in context.requested_uses.0.iter().map_while(Cell::get) {
            let subject = Subject {
                key: key.map_or(0, NonZeroU64::get),
                user: context.user_id().unwrap_or(0),
                kind,
                source: connection.source.get().copied().unwrap_or(Source::EMPTY),
            };
            let label_of = |key| context.state.records().label_of(key);
            let (clock, user) = (&*self.clock, &context.user);
            match error.is_some_and(|error| is_denial(*error)) {
                true => self.uses.count_denied(clock, subject, user, label_of),
                false => self.uses.count_allowed(clock, subject, user, label_of),
            }
        }
    }
}

/// Whether a command that failed with `error` was refused its key. A command that failed on its
/// data, such as a wrong MAC, or for lack of memory was allowed the key.
fn is_denial(error: ErrorCode) -> bool {
    !matches!(
        error,
        ErrorCode::AeadDecryptFailed
            | ErrorCode::DataInvalid
            | ErrorCode::DataLengthRange
            | ErrorCode::DeviceMemory
            | ErrorCode::EncryptedDataInvalid
            | ErrorCode::EncryptedDataLengthRange
            | ErrorCode::PublicKeyInvalid
            | ErrorCode::SignatureInvalid
            | ErrorCode::SignatureLengthRange
            | ErrorCode::WrappedKeyInvalid
            | ErrorCode::WrappedKeyLengthRange
    )
}
