//! Protects the secret of a slot with a key in a token. Every call ends within 30 seconds.

use std::fmt;
use std::path::Path;

use strongroom_base::Secret;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use crate::client::Connection;
pub use crate::client::Error;
use crate::protocol::{Ciphertext, IV_BYTES, PIN_BYTES_MAX, SealMechanism, Sealed, Unwrap, Wrap};
use crate::uri::Uri;

/// Where the packaged `strongroom-token` listens.
pub const DEFAULT_SOCKET: &str = "/run/strongroom-token/token.sock";

const FORMAT: u8 = 1;
/// The length of a ciphertext under RSA-8192. With the longest URI, a slot stays below 2 KiB.
const DATA_BYTES_MAX: usize = 1024;

/// An encrypted secret, with all that is needed to ask the token for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wrapped {
    uri: Uri,
    needs_pin: bool,
    sealed: Sealed,
}

impl Wrapped {
    /// Returns the stored form, of at most 2 KiB.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.uri.to_string().write(&mut out);
        self.needs_pin.write(&mut out);
        self.sealed.write(&mut out);
        out
    }

    /// Reads the result of [`Wrapped::to_bytes`].
    ///
    /// # Errors
    /// [`Error::SlotUnreadable`] for any other input.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let wrapped = Self::read(Reader::new(bytes)).ok();
        let wrapped = wrapped.filter(|wrapped| wrapped.is_sound() && wrapped.to_bytes() == bytes);
        wrapped.ok_or(Error::SlotUnreadable)
    }

    /// Returns the URI of the key.
    pub fn uri(&self) -> &Uri {
        &self.uri
    }

    /// Returns whether a person must give the token's PIN.
    pub fn needs_pin(&self) -> bool {
        self.needs_pin
    }

    fn read(mut reader: Reader<'_>) -> Result<Self, Malformed> {
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        Ok(Self {
            uri: Uri::of_key(&reader.field::<String>()?).map_err(|_| Malformed)?,
            needs_pin: reader.field()?,
            sealed: reader.field()?,
        })
    }

    fn is_sound(&self) -> bool {
        let Ciphertext { iv, data } = &self.sealed.ciphertext;
        let has_right_iv = match self.sealed.mechanism {
            SealMechanism::AesGcm => IV_BYTES.contains(&iv.len()),
            SealMechanism::RsaOaepSha256 | SealMechanism::RsaOaepSha1 => iv.is_empty(),
        };
        has_right_iv && (1..=DATA_BYTES_MAX).contains(&data.len())
    }
}

impl fmt::Display for Wrapped {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mechanism = self.sealed.mechanism;
        let pin = match self.needs_pin {
            true => "asks for the PIN",
            false => "PIN in strongroom-token",
        };
        write!(out, "{}, {mechanism}, {pin}", self.uri)
    }
}

/// Encrypts `secret` under the key that `uri` names, and decrypts it once. The token generates the
/// key if it has none. With a `pin`, only a request with a PIN can decrypt the result.
///
/// # Errors
/// [`Error::Uri`], [`Error::PinLength`], and those of [`Connection`].
pub fn wrap(
    socket: &Path,
    uri: &str,
    pin: Option<&Secret<String>>,
    secret: &Secret<[u8; 32]>,
) -> Result<Wrapped, Error> {
    let uri = Uri::of_key(uri)?;
    let text = uri.to_string();
    let command = Wrap {
        uri: text.as_bytes(),
        pin: pin_field(pin)?,
        secret: secret.expose(),
    };
    let wrapped = Wrapped {
        uri,
        needs_pin: pin.is_some(),
        sealed: Connection::open(socket)?.call(&command)?,
    };
    match wrapped.is_sound() {
        true => Ok(wrapped),
        false => Err(Error::Incompatible),
    }
}

/// Decrypts a secret. Give a `pin` exactly if [`Wrapped::needs_pin`].
///
/// # Errors
/// [`Error::PinRequired`], [`Error::PinUnexpected`], [`Error::PinLength`], and those of
/// [`Connection`].
pub fn unwrap(
    socket: &Path,
    wrapped: &Wrapped,
    pin: Option<&Secret<String>>,
) -> Result<Secret<[u8; 32]>, Error> {
    match (wrapped.needs_pin, pin) {
        (true, None) => return Err(Error::PinRequired),
        (false, Some(_)) => return Err(Error::PinUnexpected),
        _ => {}
    }
    let uri = wrapped.uri.to_string();
    let command = Unwrap {
        uri: uri.as_bytes(),
        pin: pin_field(pin)?,
        sealed: wrapped.sealed.clone(),
    };
    Connection::open(socket)?.call(&command)
}

fn pin_field(pin: Option<&Secret<String>>) -> Result<&[u8], Error> {
    match pin.map(|pin| pin.expose().as_bytes()) {
        None => Ok(&[]),
        Some(pin) if (1..=PIN_BYTES_MAX).contains(&pin.len()) => Ok(pin),
        Some(_) => Err(Error::PinLength),
    }
}

#[cfg(test)]
mod tests;
