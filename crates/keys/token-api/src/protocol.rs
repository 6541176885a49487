//! Commands and their framing.
//!
//! A frame is a 16-bit length and a body. A request's body is a command number and its fields. A
//! reply's body is 0 and the result, or 1 and a [`Refusal`]. The program begins each connection
//! with a reply that contains [`VERSION`], or that refuses the client. It answers requests in
//! order, so a client may send several at once. Command numbers are never reused.

use std::fmt;

use strongroom_base::Secret;
use strongroom_key_protocol::key::Spec;
use strongroom_key_protocol::scheme::SignatureScheme;
pub use strongroom_key_protocol::table::Command;
use strongroom_key_protocol::wire::{Field, List, Malformed, Reader, decode};
use strongroom_key_protocol::{message, numbers};

use crate::refusal::Refusal;

/// The version of the protocol.
pub const VERSION: u8 = 1;
/// The longest frame, including its length.
pub const FRAME_BYTES_MAX: usize = 8 * 1024;
/// The most bytes of requests that a client may send before it reads their replies.
pub const BATCH_BYTES_MAX: usize = 32 * 1024;
/// The longest plaintext, data key or random string.
pub const PLAINTEXT_BYTES_MAX: usize = 6 * 1024;
/// The longest PIN.
pub const PIN_BYTES_MAX: usize = 1024;
/// The lengths that an AES-GCM IV can have.
pub const IV_BYTES: [usize; 2] = [12, 16];
/// The length of an AES-GCM tag.
pub const TAG_BYTES: usize = 16;

const LENGTH_BYTES: usize = size_of::<u16>();
/// Begins the `CKA_ID` of every KMS key, and of no sealing key.
const KMS_ID_PREFIX: &[u8] = b"srkms/1:";

/// The name of a KMS key in the token: random, or the result of [`AdoptKey`].
pub type KeyName = [u8; 16];

numbers! {
    /// How a token protects the secret of a slot.
    SealMechanism: u8 {
        /// `CKM_AES_GCM` with a 128-bit tag.
        AesGcm = 1,
        /// `CKM_RSA_PKCS_OAEP` with SHA-256.
        RsaOaepSha256 = 2,
        /// `CKM_RSA_PKCS_OAEP` with SHA-1.
        RsaOaepSha1 = 3,
    }
}

message! {
    /// The output of an encryption.
    #[derive(Clone, Debug, PartialEq, Eq)]
    Ciphertext {
        /// The IV of AES-GCM; empty for RSA.
        iv: Vec<u8>,
        /// The encrypted data, followed by the tag of AES-GCM.
        data: Vec<u8>,
    }
    /// The encrypted secret of a slot.
    #[derive(Clone, Debug, PartialEq, Eq)]
    Sealed {
        /// The mechanism that decrypts it.
        mechanism: SealMechanism,
        /// The ciphertext.
        ciphertext: Ciphertext,
    }
    /// An existing key that the operator has offered to an account.
    OfferedKey {
        /// Names the key for as long as the offer stands.
        name: KeyName,
        /// `Symmetric`, or an RSA or ECC spec for a signing key.
        spec: Spec,
        /// The SubjectPublicKeyInfo of a signing key, or nothing.
        public_key: Vec<u8>,
    }
    /// The token, and the settings of the program.
    Description {
        /// A URI with all attributes of the library, the slot and the token.
        token: String,
        /// Whether new keys can be exported under a wrapping key.
        allows_wrapped_export: bool,
        /// Each as `ACCOUNT/REGION/NAME`.
        offers: List<String>,
    }
    /// A new data key.
    DataKey {
        /// The key, from the token's random number generator.
        plaintext: Secret<Vec<u8>>,
        /// Its encryption.
        ciphertext: Ciphertext,
    }
}

macro_rules! commands {
    ($($(#[$meta:meta])* $number:literal $name:ident $(<$life:lifetime>)? { $($fields:tt)* } -> $reply:ty;)*) => {$(
        message! { $(#[$meta])* $name $(<$life>)? { $($fields)* } }

        impl<'a> Command<'a> for $name $(<$life>)? {
            const NUMBER: u8 = $number;
            type Reply = $reply;
        }
    )*};
}

commands! {
    /// Encrypts the secret of a slot, and decrypts it once. Generates the key if there is none.
    1 Wrap<'a> {
        /// The PKCS#11 URI of the key.
        uri: &'a [u8],
        /// The PIN that a person gave, or empty to use the program's.
        pin: &'a [u8],
        /// The secret.
        secret: &'a [u8],
    } -> Sealed;
    /// Decrypts the result of a [`Wrap`], and nothing else. It needs a PIN if that had one.
    2 Unwrap<'a> {
        /// The PKCS#11 URI of the key.
        uri: &'a [u8],
        /// The PIN that a person gave, or empty to use the program's.
        pin: &'a [u8],
        /// The encrypted secret.
        sealed: Sealed,
    } -> Secret<[u8; 32]>;
    /// Tries a [`Wrap`] with a new key, which it destroys again.
    3 TryWrap {} -> SealMechanism;

    /// Checks that the token is present and that the program is logged in.
    16 Check {} -> ();
    /// Generates a KMS key, and tests it. Returns its SubjectPublicKeyInfo, or nothing for a
    /// symmetric key. If the client is gone by then, the program destroys the key.
    17 GenerateKey<'a> {
        /// A name that no key has.
        key: KeyName,
        /// `Symmetric`, or an RSA or ECC spec for a signing key.
        spec: Spec,
        /// The `CKA_LABEL`, which is only for people.
        label: &'a [u8],
    } -> Vec<u8>;
    /// Destroys a key from [`GenerateKey`], and no other. Returns whether it existed.
    18 DestroyKey {
        /// The key.
        key: KeyName,
    } -> bool;
    /// Encrypts with AES-GCM and a random IV.
    19 Encrypt<'a> {
        /// The key.
        key: KeyName,
        /// The additional authenticated data.
        aad: &'a [u8],
        /// 1 to [`PLAINTEXT_BYTES_MAX`] bytes.
        plaintext: &'a [u8],
    } -> Ciphertext;
    /// Decrypts with AES-GCM.
    20 Decrypt<'a> {
        /// The key.
        key: KeyName,
        /// The additional authenticated data.
        aad: &'a [u8],
        /// The IV.
        iv: &'a [u8],
        /// The encrypted data and the tag.
        data: &'a [u8],
    } -> Secret<Vec<u8>>;
    /// [`GenerateRandom`] and [`Encrypt`] in one round trip.
    21 GenerateDataKey<'a> {
        /// The key.
        key: KeyName,
        /// The additional authenticated data.
        aad: &'a [u8],
        /// The length of the data key in bytes.
        length: u16,
    } -> DataKey;
    /// Returns bytes from the token's random number generator.
    22 GenerateRandom {
        /// 1 to [`PLAINTEXT_BYTES_MAX`].
        length: u16,
    } -> Secret<Vec<u8>>;
    /// Signs a digest. ECDSA signatures are returned in DER.
    23 Sign<'a> {
        /// The key.
        key: KeyName,
        /// An RSA or ECDSA scheme.
        scheme: SignatureScheme,
        /// A digest of the scheme's hash.
        digest: &'a [u8],
    } -> Vec<u8>;
    /// Returns whether a KMS key exists, without using it.
    24 HasKey {
        /// The key.
        key: KeyName,
    } -> bool;
    /// Finds and tests an offered key. It changes nothing in the token.
    25 AdoptKey<'a> {
        /// `ACCOUNT/REGION/NAME`.
        offer: &'a [u8],
    } -> OfferedKey;
    /// Returns whether a URI names an offered key.
    26 IsOffered<'a> {
        /// `ACCOUNT/REGION/NAME`.
        offer: &'a [u8],
        /// The PKCS#11 URI of a key.
        uri: &'a [u8],
    } -> bool;
    /// Describes the token.
    27 Describe {} -> Description;
    /// Ends a pause of logins, and then acts like [`Check`]. Returns whether there was a pause.
    28 Resume {} -> bool;
}

/// The received bytes of a connection, which are wiped once they have been read.
pub struct Inbox {
    bytes: Secret<Vec<u8>>,
    start: usize,
    end: usize,
}

impl Default for Inbox {
    fn default() -> Self {
        Self {
            bytes: Secret::new(vec![0; BATCH_BYTES_MAX]),
            start: 0,
            end: 0,
        }
    }
}

impl Inbox {
    /// Returns the body of the next frame, or `None` if it has not arrived completely.
    ///
    /// # Errors
    /// [`Malformed`] if the frame is longer than [`FRAME_BYTES_MAX`].
    pub fn next_frame(&mut self) -> Result<Option<&[u8]>, Malformed> {
        let unread = self.bytes.expose().get(self.start..self.end);
        let Some((length, rest)) = unread.and_then(<[u8]>::split_first_chunk) else {
            return Ok(None);
        };
        let length = usize::from(u16::from_be_bytes(*length));
        if LENGTH_BYTES + length > FRAME_BYTES_MAX {
            return Err(Malformed);
        }
        let body = rest.get(..length);
        if body.is_some() {
            self.start += LENGTH_BYTES + length;
        }
        Ok(body)
    }

    /// Wipes the frames that have been read, and returns the space for further bytes.
    pub fn space(&mut self) -> &mut [u8] {
        let bytes = self.bytes.expose_mut();
        let unread = self.end - self.start;
        bytes.copy_within(self.start..self.end, 0);
        bytes.get_mut(unread..self.end).unwrap_or_default().fill(0);
        (self.start, self.end) = (0, unread);
        bytes.get_mut(unread..).unwrap_or_default()
    }

    /// Notes that `count` bytes were written to the [`space`](Self::space).
    pub fn advance(&mut self, count: usize) {
        self.end = self.bytes.expose().len().min(self.end + count);
    }
}

impl fmt::Display for SealMechanism {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::AesGcm => "AES-GCM",
            Self::RsaOaepSha256 => "RSA-OAEP with SHA-256",
            Self::RsaOaepSha1 => "RSA-OAEP with SHA-1",
        })
    }
}

/// Returns the `CKA_ID` of a generated KMS key.
pub fn object_id(key: &KeyName) -> Vec<u8> {
    [KMS_ID_PREFIX, key].concat()
}

/// Returns whether a `CKA_ID` is reserved for KMS keys.
pub fn is_kms_object_id(id: &[u8]) -> bool {
    id.starts_with(KMS_ID_PREFIX)
}

/// Appends the frame of a request.
pub fn append_request<'a, C: Command<'a>>(out: &mut Vec<u8>, command: &C) {
    append_frame(out, C::NUMBER, command);
}

/// Appends the frame of a reply.
pub fn append_reply<'a>(out: &mut Vec<u8>, reply: &Result<impl Field<'a>, Refusal>) {
    match reply {
        Ok(result) => append_frame(out, 0, result),
        Err(refusal) => append_frame(out, 1, refusal),
    }
}

/// Decodes the body of a reply.
///
/// # Errors
/// [`Malformed`] if it contains neither an `R` nor a refusal.
pub fn decode_reply<R: for<'b> Field<'b>>(body: &[u8]) -> Result<Result<R, Refusal>, Malformed> {
    let mut reader = Reader::new(body);
    match reader.field()? {
        false => decode(reader.rest()).map(Ok),
        true => decode(reader.rest()).map(Err),
    }
}

fn append_frame<'a>(out: &mut Vec<u8>, first: u8, fields: &impl Field<'a>) {
    let start = out.len();
    out.extend_from_slice(&[0, 0, first]);
    fields.write(out);
    // The receiver refuses a frame that is too long.
    let length = u16::try_from(out.len() - start - LENGTH_BYTES).unwrap_or(u16::MAX);
    if let Some(prefix) = out.get_mut(start..start + LENGTH_BYTES) {
        prefix.copy_from_slice(&length.to_be_bytes());
    }
}

#[cfg(test)]
mod tests;
