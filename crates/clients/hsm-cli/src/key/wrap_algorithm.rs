//! The algorithms of `key wrap` and `key unwrap`, and their PKCS#11 mechanisms.

use strongroom_base::hex;
use strongroom_key_protocol::application::Object;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Oaep, Parameter};

use crate::hashes::{Hash, Mgf};
use crate::response::CommandError;

/// A key wrapping algorithm. `A` holds the key arguments, and `G` the IV argument of AES-GCM.
#[derive(clap::Subcommand)]
pub(crate) enum Algorithm<A: clap::Args, G: clap::Args> {
    /// AES-GCM, with a separate IV
    AesGcm {
        #[command(flatten)]
        gcm: Gcm,
        #[command(flatten)]
        iv: G,
        #[command(flatten)]
        keys: A,
    },
    /// AES key wrap (RFC 3394), for AES keys
    AesNoPad {
        #[command(flatten)]
        keys: A,
    },
    /// AES key wrap with PKCS #5 padding
    AesPkcs5Pad {
        #[command(flatten)]
        keys: A,
    },
    /// AES key wrap with padding (RFC 5649)
    AesZeroPad {
        #[command(flatten)]
        keys: A,
    },
    /// AES-GCM, with the IV in front of the wrapped key
    CloudhsmAesGcm {
        #[command(flatten)]
        gcm: Gcm,
        #[command(flatten)]
        keys: A,
    },
    /// A temporary AES key wraps the key and is itself wrapped with RSA-OAEP; for keys of any
    /// length
    RsaAes {
        #[command(flatten)]
        oaep: OaepHashes,
        #[command(flatten)]
        keys: A,
    },
    /// RSA-OAEP, for short keys
    RsaOaep {
        #[command(flatten)]
        oaep: OaepHashes,
        #[command(flatten)]
        keys: A,
    },
    /// RSA with PKCS #1 v1.5 padding, for short keys
    RsaPkcs {
        #[command(flatten)]
        keys: A,
    },
}

#[derive(clap::Args)]
pub(crate) struct Gcm {
    /// The length of the tag: 64, 96, 104, 112, 120 or 128
    #[arg(long)]
    tag_length_bits: u8,
    /// Additional authenticated data, in hexadecimal
    #[arg(long, value_parser = hexadecimal)]
    aad: Option<Bytes>,
}

#[derive(clap::Args)]
pub(crate) struct OaepHashes {
    /// The hash function
    #[arg(long, value_enum)]
    hash_function: Hash,
    /// The mask generation function
    #[arg(long, value_enum)]
    mgf: Mgf,
}

/// A hexadecimal argument.
#[derive(Clone)]
pub(crate) struct Bytes(pub(super) Vec<u8>);

pub(super) fn hexadecimal(text: &str) -> Result<Bytes, &'static str> {
    let digits = text.trim_start_matches("0x");
    // Accept an odd number of digits: 0x1 is the byte 0x01.
    let even = match digits.len() % 2 {
        0 => digits.to_owned(),
        _ => format!("0{digits}"),
    };
    hex::decode(&even)
        .map(Bytes)
        .ok_or("expected hexadecimal digits")
}

/// A mechanism with its parameters.
pub(super) struct WrapMechanism<'m> {
    pub(super) number: u32,
    pub(super) parameter: Parameter<'m>,
}

impl<'m> WrapMechanism<'m> {
    /// Names the cause of `error` if the allowed mechanisms of the wrapping `key` exclude this one.
    pub(super) fn explain(&self, key: &Object, error: CommandError) -> CommandError {
        let key = Attributes::from_encoded(&key.attributes);
        match (
            error.code,
            key.list_contains(cka::ALLOWED_MECHANISMS, self.number),
        ) {
            (Some(ErrorCode::MechanismInvalid), Some(false)) => CommandError::new(
                "This algorithm is not among the key's allowed mechanisms: choose another algorithm or key",
            ),
            _ => error,
        }
    }

    pub(super) fn plain(number: u32) -> Self {
        Self {
            number,
            parameter: Parameter::None,
        }
    }

    pub(super) fn gcm(gcm: &'m Gcm, iv: &'m [u8]) -> Self {
        Self {
            number: ckm::AES_GCM,
            parameter: Parameter::Gcm {
                iv,
                associated: gcm.aad.as_ref().map_or(&[], |aad| aad.0.as_slice()),
                tag_bits: gcm.tag_length_bits,
            },
        }
    }

    /// AES-GCM with an IV that the HSM generates and puts in front of the wrapped key.
    pub(super) fn gcm_prefixed(gcm: &'m Gcm) -> Self {
        Self {
            number: ckm::AES_GCM,
            parameter: Parameter::GcmPrefixed {
                associated: gcm.aad.as_ref().map_or(&[], |aad| aad.0.as_slice()),
                tag_bits: gcm.tag_length_bits,
            },
        }
    }

    pub(super) fn oaep(hashes: &OaepHashes) -> Self {
        Self {
            number: ckm::RSA_PKCS_OAEP,
            parameter: Parameter::Oaep(hashes.parameter()),
        }
    }

    pub(super) fn rsa_aes(hashes: &OaepHashes) -> Self {
        Self {
            number: ckm::RSA_AES_KEY_WRAP,
            parameter: Parameter::RsaAes {
                key_bits: 256,
                oaep: hashes.parameter(),
            },
        }
    }
}

impl OaepHashes {
    fn parameter(&self) -> Oaep<'static> {
        Oaep {
            hash: self.hash_function.into(),
            mask: Hash::from(self.mgf).into(),
            label: &[],
        }
    }
}
