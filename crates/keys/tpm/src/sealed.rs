//! A sealed object, the policy that it carries, and its stored form.
//!
//! | Bytes | Content |
//! |---|---|
//! | 1 | the version, 1 |
//! | 34 | the name of the storage key |
//! | 1 | 1 if the object has a PIN, otherwise 0 |
//! | 3 | the PCR bitmap |
//! | 32 or 0 | the SHA-256 digest of the PCR values, unless the bitmap is zero |
//! | 80 | `TPM2B_PUBLIC` |
//! | up to 770 | `TPM2B_PRIVATE` |

use std::fmt;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use crate::wire::{
    ALG_KEYEDHASH, ALG_NULL, ALG_SHA256, Command, Digest, Name, Reader, attribute, sized,
};
use crate::{Error, Pcrs};

const VERSION: u8 = 1;
/// The private area is opaque, and its length depends on the vendor.
const PRIVATE_BYTES_MAX: usize = 768;
/// How much of the storage key's name is displayed.
const DISPLAYED_NAME_BYTES: usize = 8;

/// A secret that only one TPM can decrypt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sealed {
    pub(crate) storage_key: Name,
    pub(crate) conditions: Conditions,
    /// `TPMT_PUBLIC`.
    pub(crate) public: Vec<u8>,
    /// The content of `TPM2B_PRIVATE`.
    pub(crate) private: Vec<u8>,
}

/// The public part of a [`crate::Policy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Conditions {
    pub(crate) has_pin: bool,
    /// A selection that is not empty, and the digest of its values.
    pub(crate) pcrs: Option<(Pcrs, Digest)>,
}

impl Sealed {
    /// Decodes the output of [`Sealed::to_bytes`]. Only the TPM can detect every alteration.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        match bytes.split_first() {
            Some((&VERSION, fields)) => Self::read(Reader(fields)).map_err(|_| Error::Damaged),
            Some((&version, _)) if version > VERSION => Err(Error::NewerFormat(version)),
            _ => Err(Error::Damaged),
        }
    }

    /// Encodes the object in less than 1 KiB.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = vec![VERSION];
        bytes.extend(self.storage_key);
        bytes.push(self.conditions.has_pin.into());
        match self.conditions.pcrs {
            Some((pcrs, digest)) => bytes.extend(pcrs.bitmap().iter().chain(&digest)),
            None => bytes.extend(Pcrs::default().bitmap()),
        }
        bytes.extend(sized(&self.public));
        bytes.extend(sized(&self.private));
        bytes
    }

    /// Whether unsealing requires a PIN.
    pub fn needs_pin(&self) -> bool {
        self.conditions.has_pin
    }

    /// Checks that `public` enforces exactly these conditions.
    pub(crate) fn new(
        storage_key: Name,
        conditions: Conditions,
        public: &[u8],
        private: &[u8],
    ) -> Result<Self, Error> {
        let mut fields = Reader(public);
        fields.literal(&conditions.template())?;
        let _unique: Digest = fields.sized_array()?;
        fields.finish()?;
        if !(1..=PRIVATE_BYTES_MAX).contains(&private.len()) {
            return Err(Error::InvalidResponse);
        }
        Ok(Self {
            storage_key,
            conditions,
            public: public.to_vec(),
            private: private.to_vec(),
        })
    }

    fn read(mut fields: Reader<'_>) -> Result<Self, Error> {
        let storage_key = fields.array()?;
        let has_pin = match fields.array()? {
            [0] => false,
            [1] => true,
            _ => return Err(Error::Damaged),
        };
        let pcrs = match Pcrs::from_bitmap(fields.array()?) {
            pcrs if pcrs.is_empty() => None,
            pcrs => Some((pcrs, fields.array()?)),
        };
        let (public, private) = (fields.sized()?, fields.sized()?);
        fields.finish()?;
        Self::new(storage_key, Conditions { has_pin, pcrs }, public, private)
    }
}

impl fmt::Display for Sealed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (prefix, _) = self.storage_key.split_at(DISPLAYED_NAME_BYTES);
        write!(out, "storage key {}, ", hex::encode(prefix))?;
        match self.conditions.pcrs {
            Some((pcrs, _)) => write!(out, "PCRs {pcrs}, ")?,
            None => out.write_str("no PCRs, ")?,
        }
        out.write_str(if self.needs_pin() { "PIN" } else { "no PIN" })
    }
}

impl Conditions {
    /// The object's `TPMT_PUBLIC` up to its `unique` field.
    pub(crate) fn template(&self) -> Vec<u8> {
        // Without `USER_WITH_AUTH` and with `ADMIN_WITH_POLICY`, the auth value alone authorizes
        // nothing.
        let mut attributes =
            attribute::FIXED_TPM | attribute::FIXED_PARENT | attribute::ADMIN_WITH_POLICY;
        if !self.has_pin {
            // There is nothing to guess, and a lockout must not prevent an unattended start.
            attributes |= attribute::NO_DA;
        }
        [
            &ALG_KEYEDHASH[..],
            &ALG_SHA256,
            &attributes.to_be_bytes(),
            &sized(&self.policy_digest()),
            &ALG_NULL,
        ]
        .concat()
    }

    /// Part 3, TPM2_PolicyAuthValue and TPM2_PolicyPCR. Without a PIN, the auth value is empty.
    fn policy_digest(&self) -> Digest {
        let policy = sha256(&[&Digest::default(), &Command::PolicyAuthValue.code()]);
        self.pcrs.map_or(policy, |(pcrs, values)| {
            let code = Command::PolicyPcr.code();
            sha256(&[&policy, &code, &pcrs.selection(), &values])
        })
    }
}
