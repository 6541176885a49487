//! Output buffers (§5.2). A length query or a buffer that is too small must leave the operation
//! unchanged, so that the caller can repeat the call.

use cryptoki_sys::{CK_ULONG, CKR_BUFFER_TOO_SMALL};

use crate::failure::{Outcome, Rv};

/// A caller's output buffer for bytes.
pub(crate) struct Output<'o> {
    /// `None` in a length query.
    pub(crate) room: Option<&'o mut [u8]>,
    pub(crate) length: &'o mut CK_ULONG,
}

impl Output<'_> {
    /// Returns whether the call is a length query, and if so reports `length` as an upper bound.
    pub(crate) fn is_question(&mut self, length: usize) -> bool {
        if self.room.is_some() {
            return false;
        }
        *self.length = ulong(length.max(1));
        true
    }

    /// Returns whether `length` bytes can be written. If not, reports the required length.
    ///
    /// # Errors
    /// `CKR_BUFFER_TOO_SMALL` if there is a buffer and it is shorter than `length`.
    pub(crate) fn takes(&mut self, length: usize) -> Outcome<bool> {
        let Some(room) = &self.room else {
            // Never report zero: some callers would then pass a null buffer, which is another
            // length query.
            *self.length = ulong(length.max(1));
            return Ok(false);
        };
        if room.len() < length {
            *self.length = ulong(length);
            return Err(Rv(CKR_BUFFER_TOO_SMALL));
        }
        Ok(true)
    }

    /// Copies `data` to the buffer, or answers a length query.
    ///
    /// # Errors
    /// `CKR_BUFFER_TOO_SMALL` if `data` does not fit.
    pub(crate) fn put(&mut self, data: &[u8]) -> Outcome<()> {
        if !self.takes(data.len())? {
            return Ok(());
        }
        let place = self
            .room
            .as_mut()
            .and_then(|room| room.get_mut(..data.len()));
        if let Some(place) = place {
            place.copy_from_slice(data);
        }
        *self.length = ulong(data.len());
        Ok(())
    }
}

/// Converts a length to `CK_ULONG`, saturating.
pub(crate) fn ulong(length: usize) -> CK_ULONG {
    CK_ULONG::try_from(length).unwrap_or(CK_ULONG::MAX)
}
