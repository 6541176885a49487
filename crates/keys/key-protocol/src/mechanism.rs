//! The mechanism table (PKCS#11 3.1 §6), which the library lists and the HSM enforces.

mod validation;

use crate::wire::{Field, List, Malformed, Reader};

/// The length of an AES-GCM IV that the HSM generates (SP 800-38D §8.2.2).
pub const GCM_IV_BYTES: usize = 12;

crate::numbers! {
    /// A hash function.
    Hash: u8 {
        /// SHA-1, for legacy peers.
        Sha1 = 1,
        /// SHA-224.
        Sha224 = 2,
        /// SHA-256.
        Sha256 = 3,
        /// SHA-384.
        Sha384 = 4,
        /// SHA-512.
        Sha512 = 5,
        /// SHA3-224.
        Sha3_224 = 6,
        /// SHA3-256.
        Sha3_256 = 7,
        /// SHA3-384.
        Sha3_384 = 8,
        /// SHA3-512.
        Sha3_512 = 9,
    }
}

impl Hash {
    /// Returns the length of a digest in bytes.
    pub fn bytes(self) -> usize {
        match self {
            Self::Sha1 => 20,
            Self::Sha224 | Self::Sha3_224 => 28,
            Self::Sha256 | Self::Sha3_256 => 32,
            Self::Sha384 | Self::Sha3_384 => 48,
            Self::Sha512 | Self::Sha3_512 => 64,
        }
    }
}

/// The algorithm of a mechanism, without its hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// RSA key pair generation.
    RsaKeyPair,
    /// RSA with PKCS #1 v1.5 padding. Without a hash, the input is padded as it is.
    RsaPkcs,
    /// RSA without padding.
    RsaRaw,
    /// RSASSA-PSS.
    RsaPss,
    /// RSAES-OAEP.
    RsaOaep,
    /// RSAES-OAEP of a temporary AES key, followed by AES key wrap with padding under that key.
    RsaAesWrap,
    /// Key pair generation on a curve of prime order.
    EcKeyPair,
    /// ECDSA.
    Ecdsa,
    /// Elliptic curve Diffie-Hellman.
    Ecdh,
    /// Ed25519 or Ed448 key pair generation.
    EdwardsKeyPair,
    /// X25519 key pair generation.
    MontgomeryKeyPair,
    /// Ed25519 and Ed448.
    Eddsa,
    /// ML-DSA key pair generation.
    MlDsaKeyPair,
    /// ML-DSA.
    MlDsa,
    /// HashML-DSA, which signs digests.
    HashMlDsa,
    /// ML-KEM key pair generation.
    MlKemKeyPair,
    /// ML-KEM.
    MlKem,
    /// AES key generation.
    AesKey,
    /// AES in ECB mode.
    AesEcb,
    /// AES in CBC mode, without padding.
    AesCbc,
    /// AES in CBC mode, with PKCS #7 padding.
    AesCbcPad,
    /// AES in counter mode.
    AesCtr,
    /// AES in Galois/counter mode.
    AesGcm,
    /// AES-CMAC.
    AesCmac,
    /// Key derivation by AES encryption of data.
    AesDerive,
    /// AES key wrap (RFC 3394).
    AesKeyWrap,
    /// AES key wrap with padding (RFC 5649).
    AesKeyWrapPadded,
    /// AES key wrap after PKCS #7 padding to a multiple of eight bytes.
    AesKeyWrapPkcs7,
    /// Generation of a generic secret.
    GenericSecret,
    /// HMAC.
    Hmac,
    /// A message digest.
    Digest,
    /// HKDF (RFC 5869).
    Hkdf,
    /// The counter mode KDF of SP 800-108.
    CounterKdf,
}

/// The functions that a mechanism supports, as the flags of `CK_MECHANISM_INFO`.
pub mod uses {
    /// `CKF_MESSAGE_ENCRYPT`.
    pub const MESSAGE_ENCRYPT: u32 = 0x2;
    /// `CKF_MESSAGE_DECRYPT`.
    pub const MESSAGE_DECRYPT: u32 = 0x4;
    /// `CKF_MESSAGE_SIGN`, `CKF_MESSAGE_VERIFY` and `CKF_MULTI_MESSAGE`, which all signature
    /// mechanisms have.
    pub const MESSAGE_SIGNATURE: u32 = 0x8 | 0x10 | 0x20;
    /// `CKF_MULTI_MESSAGE`: a message may have several parts.
    pub const MULTI_MESSAGE: u32 = 0x20;
    /// `CKF_ENCRYPT`.
    pub const ENCRYPT: u32 = 0x100;
    /// `CKF_DECRYPT`.
    pub const DECRYPT: u32 = 0x200;
    /// `CKF_DIGEST`.
    pub const DIGEST: u32 = 0x400;
    /// `CKF_SIGN`.
    pub const SIGN: u32 = 0x800;
    /// `CKF_SIGN_RECOVER` and `CKF_VERIFY_RECOVER`: signatures with message recovery.
    pub const RECOVERY: u32 = 0x1000 | 0x4000;
    /// `CKF_VERIFY`.
    pub const VERIFY: u32 = 0x2000;
    /// `CKF_GENERATE`.
    pub const GENERATE: u32 = 0x8000;
    /// `CKF_GENERATE_KEY_PAIR`.
    pub const GENERATE_KEY_PAIR: u32 = 0x1_0000;
    /// `CKF_WRAP`.
    pub const WRAP: u32 = 0x2_0000;
    /// `CKF_UNWRAP`.
    pub const UNWRAP: u32 = 0x4_0000;
    /// `CKF_DERIVE`.
    pub const DERIVE: u32 = 0x8_0000;
    /// `CKF_EC_F_P`, `CKF_EC_NAMEDCURVE` and `CKF_EC_UNCOMPRESS`: named prime curves with
    /// uncompressed points.
    pub const CURVES: u32 = 0x10_0000 | 0x80_0000 | 0x100_0000;
    /// `CKF_ENCAPSULATE`.
    pub const ENCAPSULATE: u32 = 0x1000_0000;
    /// `CKF_DECAPSULATE`.
    pub const DECAPSULATE: u32 = 0x2000_0000;
}

/// A supported mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mechanism {
    /// The number (`CKM_…`).
    pub number: u32,
    /// The name without its prefix.
    pub name: &'static str,
    /// The algorithm.
    pub family: Family,
    /// The hash that the mechanism names, if any.
    pub hash: Option<Hash>,
    /// The supported functions, as [`uses`] flags.
    pub uses: u32,
    /// The minimum and maximum key size, in the unit that PKCS#11 specifies for the mechanism.
    pub sizes: (u32, u32),
}

macro_rules! mechanisms {
    ($($number:literal $name:ident $family:ident $hash:expr, $uses:expr, $least:literal..=$most:literal;)*) => {
        $(
            #[doc = concat!("`CKM_", stringify!($name), "`.")]
            pub const $name: u32 = $number;
        )*

        /// Every mechanism, by ascending number.
        pub const TABLE: &[Mechanism] = &[$(Mechanism {
            number: $number,
            name: stringify!($name),
            family: Family::$family,
            hash: $hash,
            uses: $uses,
            sizes: ($least, $most),
        }),*];
    };
}

const CIPHER: u32 = uses::ENCRYPT | uses::DECRYPT;
const MESSAGES: u32 = uses::MESSAGE_ENCRYPT | uses::MESSAGE_DECRYPT | uses::MULTI_MESSAGE;
const SIGNATURE: u32 = uses::SIGN | uses::VERIFY | uses::MESSAGE_SIGNATURE;
const WRAPPING: u32 = uses::WRAP | uses::UNWRAP;

mechanisms! {
    0x0000 RSA_PKCS_KEY_PAIR_GEN RsaKeyPair None, uses::GENERATE_KEY_PAIR, 2048..=4096;
    0x0001 RSA_PKCS RsaPkcs None, CIPHER | SIGNATURE | uses::RECOVERY | WRAPPING, 2048..=4096;
    0x0003 RSA_X_509 RsaRaw None, CIPHER | SIGNATURE | uses::RECOVERY, 2048..=4096;
    0x0006 SHA1_RSA_PKCS RsaPkcs Some(Hash::Sha1), SIGNATURE, 2048..=4096;
    0x0009 RSA_PKCS_OAEP RsaOaep None, CIPHER | WRAPPING, 2048..=4096;
    0x000a RSA_X9_31_KEY_PAIR_GEN RsaKeyPair None, uses::GENERATE_KEY_PAIR, 2048..=4096;
    0x000d RSA_PKCS_PSS RsaPss None, SIGNATURE, 2048..=4096;
    0x000e SHA1_RSA_PKCS_PSS RsaPss Some(Hash::Sha1), SIGNATURE, 2048..=4096;
    0x000f ML_KEM_KEY_PAIR_GEN MlKemKeyPair None, uses::GENERATE_KEY_PAIR, 800..=1568;
    0x0017 ML_KEM MlKem None, uses::ENCAPSULATE | uses::DECAPSULATE, 800..=1568;
    0x001c ML_DSA_KEY_PAIR_GEN MlDsaKeyPair None, uses::GENERATE_KEY_PAIR, 1312..=2592;
    0x001d ML_DSA MlDsa None, SIGNATURE, 1312..=2592;
    0x001f HASH_ML_DSA HashMlDsa None, SIGNATURE, 1312..=2592;
    0x0023 HASH_ML_DSA_SHA224 HashMlDsa Some(Hash::Sha224), SIGNATURE, 1312..=2592;
    0x0024 HASH_ML_DSA_SHA256 HashMlDsa Some(Hash::Sha256), SIGNATURE, 1312..=2592;
    0x0025 HASH_ML_DSA_SHA384 HashMlDsa Some(Hash::Sha384), SIGNATURE, 1312..=2592;
    0x0026 HASH_ML_DSA_SHA512 HashMlDsa Some(Hash::Sha512), SIGNATURE, 1312..=2592;
    0x0027 HASH_ML_DSA_SHA3_224 HashMlDsa Some(Hash::Sha3_224), SIGNATURE, 1312..=2592;
    0x0028 HASH_ML_DSA_SHA3_256 HashMlDsa Some(Hash::Sha3_256), SIGNATURE, 1312..=2592;
    0x0029 HASH_ML_DSA_SHA3_384 HashMlDsa Some(Hash::Sha3_384), SIGNATURE, 1312..=2592;
    0x002a HASH_ML_DSA_SHA3_512 HashMlDsa Some(Hash::Sha3_512), SIGNATURE, 1312..=2592;
    0x0040 SHA256_RSA_PKCS RsaPkcs Some(Hash::Sha256), SIGNATURE, 2048..=4096;
    0x0041 SHA384_RSA_PKCS RsaPkcs Some(Hash::Sha384), SIGNATURE, 2048..=4096;
    0x0042 SHA512_RSA_PKCS RsaPkcs Some(Hash::Sha512), SIGNATURE, 2048..=4096;
    0x0043 SHA256_RSA_PKCS_PSS RsaPss Some(Hash::Sha256), SIGNATURE, 2048..=4096;
    0x0044 SHA384_RSA_PKCS_PSS RsaPss Some(Hash::Sha384), SIGNATURE, 2048..=4096;
    0x0045 SHA512_RSA_PKCS_PSS RsaPss Some(Hash::Sha512), SIGNATURE, 2048..=4096;
    0x0046 SHA224_RSA_PKCS RsaPkcs Some(Hash::Sha224), SIGNATURE, 2048..=4096;
    0x0047 SHA224_RSA_PKCS_PSS RsaPss Some(Hash::Sha224), SIGNATURE, 2048..=4096;
    0x0220 SHA_1 Digest Some(Hash::Sha1), uses::DIGEST, 0..=0;
    0x0221 SHA_1_HMAC Hmac Some(Hash::Sha1), SIGNATURE, 1..=800;
    0x0250 SHA256 Digest Some(Hash::Sha256), uses::DIGEST, 0..=0;
    0x0251 SHA256_HMAC Hmac Some(Hash::Sha256), SIGNATURE, 1..=800;
    0x0255 SHA224 Digest Some(Hash::Sha224), uses::DIGEST, 0..=0;
    0x0256 SHA224_HMAC Hmac Some(Hash::Sha224), SIGNATURE, 1..=800;
    0x0260 SHA384 Digest Some(Hash::Sha384), uses::DIGEST, 0..=0;
    0x0261 SHA384_HMAC Hmac Some(Hash::Sha384), SIGNATURE, 1..=800;
    0x0270 SHA512 Digest Some(Hash::Sha512), uses::DIGEST, 0..=0;
    0x0271 SHA512_HMAC Hmac Some(Hash::Sha512), SIGNATURE, 1..=800;
    0x02b0 SHA3_256 Digest Some(Hash::Sha3_256), uses::DIGEST, 0..=0;
    0x02b5 SHA3_224 Digest Some(Hash::Sha3_224), uses::DIGEST, 0..=0;
    0x02c0 SHA3_384 Digest Some(Hash::Sha3_384), uses::DIGEST, 0..=0;
    0x02d0 SHA3_512 Digest Some(Hash::Sha3_512), uses::DIGEST, 0..=0;
    0x0350 GENERIC_SECRET_KEY_GEN GenericSecret None, uses::GENERATE, 8..=6400;
    0x03ac SP800_108_COUNTER_KDF CounterKdf None, uses::DERIVE, 1..=800;
    0x1040 EC_KEY_PAIR_GEN EcKeyPair None, uses::GENERATE_KEY_PAIR | uses::CURVES, 224..=521;
    0x1041 ECDSA Ecdsa None, SIGNATURE | uses::CURVES, 224..=521;
    0x1042 ECDSA_SHA1 Ecdsa Some(Hash::Sha1), SIGNATURE | uses::CURVES, 224..=521;
    0x1043 ECDSA_SHA224 Ecdsa Some(Hash::Sha224), SIGNATURE | uses::CURVES, 224..=521;
    0x1044 ECDSA_SHA256 Ecdsa Some(Hash::Sha256), SIGNATURE | uses::CURVES, 224..=521;
    0x1045 ECDSA_SHA384 Ecdsa Some(Hash::Sha384), SIGNATURE | uses::CURVES, 224..=521;
    0x1046 ECDSA_SHA512 Ecdsa Some(Hash::Sha512), SIGNATURE | uses::CURVES, 224..=521;
    0x1050 ECDH1_DERIVE Ecdh None, uses::DERIVE | uses::CURVES, 224..=521;
    0x1054 RSA_AES_KEY_WRAP RsaAesWrap None, WRAPPING, 2048..=4096;
    0x1055 EC_EDWARDS_KEY_PAIR_GEN EdwardsKeyPair None, uses::GENERATE_KEY_PAIR | uses::CURVES, 255..=448;
    0x1056 EC_MONTGOMERY_KEY_PAIR_GEN MontgomeryKeyPair None, uses::GENERATE_KEY_PAIR | uses::CURVES, 255..=255;
    0x1057 EDDSA Eddsa None, SIGNATURE | uses::CURVES, 255..=448;
    0x1080 AES_KEY_GEN AesKey None, uses::GENERATE, 16..=32;
    0x1081 AES_ECB AesEcb None, CIPHER, 16..=32;
    0x1082 AES_CBC AesCbc None, CIPHER | WRAPPING, 16..=32;
    0x1085 AES_CBC_PAD AesCbcPad None, CIPHER | WRAPPING, 16..=32;
    0x1086 AES_CTR AesCtr None, CIPHER, 16..=32;
    0x1087 AES_GCM AesGcm None, CIPHER | WRAPPING | MESSAGES, 16..=32;
    0x108a AES_CMAC AesCmac None, SIGNATURE, 16..=32;
    0x1104 AES_ECB_ENCRYPT_DATA AesDerive None, uses::DERIVE, 16..=32;
    0x1105 AES_CBC_ENCRYPT_DATA AesDerive None, uses::DERIVE, 16..=32;
    0x2109 AES_KEY_WRAP AesKeyWrap None, CIPHER | WRAPPING, 16..=32;
    // The standard is ambiguous about this one. SoftHSM implements it as RFC 5649.
    0x210a AES_KEY_WRAP_PAD AesKeyWrapPadded None, CIPHER | WRAPPING, 16..=32;
    0x210b AES_KEY_WRAP_KWP AesKeyWrapPadded None, CIPHER | WRAPPING, 16..=32;
    0x210c AES_KEY_WRAP_PKCS7 AesKeyWrapPkcs7 None, WRAPPING, 16..=32;
    0x402a HKDF_DERIVE Hkdf None, uses::DERIVE, 1..=800;
    0x402b HKDF_DATA Hkdf None, uses::DERIVE, 1..=800;
    0x402c HKDF_KEY_GEN GenericSecret None, uses::GENERATE, 8..=6400;
    0x8000_0001 CLOUDHSM_SP800_108_COUNTER_KDF CounterKdf None, uses::DERIVE, 1..=800;
    0x8000_1087 CLOUDHSM_AES_GCM AesGcm None, CIPHER | WRAPPING, 16..=32;
    0x8000_2109 CLOUDHSM_AES_KEY_WRAP_NO_PAD AesKeyWrap None, WRAPPING, 16..=32;
    0x8000_210a CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD AesKeyWrapPkcs7 None, WRAPPING, 16..=32;
    0x8000_216f CLOUDHSM_AES_KEY_WRAP_ZERO_PAD AesKeyWrapPadded None, WRAPPING, 16..=32;
}

impl Mechanism {
    /// Returns the hash and context for HashML-DSA, or `None` if the parameter does not suit the
    /// mechanism.
    pub fn prehash<'a>(&self, parameter: &Parameter<'a>) -> Option<(Hash, &'a [u8])> {
        match (self.hash, parameter) {
            (Some(hash), Parameter::None) => Some((hash, &[])),
            (
                Some(hash),
                Parameter::Signature {
                    is_prehashed: false,
                    context,
                },
            ) => Some((hash, context)),
            (None, Parameter::Prehashed { hash, context }) => Some((*hash, context)),
            _ => None,
        }
    }
}

/// Looks up a mechanism by number.
pub fn find(number: u32) -> Option<&'static Mechanism> {
    let found = TABLE.binary_search_by_key(&number, |mechanism| mechanism.number);
    TABLE.get(found.ok()?)
}

/// The parameters of a mechanism.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Parameter<'a> {
    /// No parameter.
    None,
    /// An initialization vector.
    Iv(&'a [u8]),
    /// The parameters of AES-CTR.
    Counter {
        /// The number of low-order bits that form the counter.
        bits: u8,
        /// The initial counter block.
        block: [u8; 16],
    },
    /// The parameters of AES-GCM.
    Gcm {
        /// The initialization vector.
        iv: &'a [u8],
        /// The additional authenticated data.
        associated: &'a [u8],
        /// The length of the tag.
        tag_bits: u8,
    },
    /// AES-GCM with an IV that the HSM generates and that precedes the ciphertext.
    GcmPrefixed {
        /// The additional authenticated data.
        associated: &'a [u8],
        /// The length of the tag.
        tag_bits: u8,
    },
    /// The parameters of RSASSA-PSS.
    Pss {
        /// The hash of the message.
        hash: Hash,
        /// The hash of MGF1.
        mask: Hash,
        /// The length of the salt in bytes.
        salt: u16,
    },
    /// The parameters of RSAES-OAEP.
    Oaep(Oaep<'a>),
    /// The parameters of `RSA_AES_KEY_WRAP`.
    RsaAes {
        /// The length of the temporary AES key.
        key_bits: u16,
        /// The parameters for encrypting that key.
        oaep: Oaep<'a>,
    },
    /// The parameters of Diffie-Hellman.
    Agreement {
        /// The hash of the ANSI X9.63 KDF, or `None` for the raw secret.
        kdf: Option<Hash>,
        /// The KDF's shared info.
        shared: &'a [u8],
        /// The peer's public point, raw or in a DER OCTET STRING.
        public: &'a [u8],
    },
    /// The parameters of EdDSA and ML-DSA.
    Signature {
        /// Selects the prehashed variant of EdDSA. For ML-DSA, the data is μ.
        is_prehashed: bool,
        /// The context of the signature.
        context: &'a [u8],
    },
    /// The parameters of HashML-DSA when the mechanism names no hash.
    Prehashed {
        /// The hash that produced the digest.
        hash: Hash,
        /// The context of the signature.
        context: &'a [u8],
    },
    /// The parameters of derivation by encryption.
    EncryptData {
        /// The IV of CBC; empty for ECB.
        iv: &'a [u8],
        /// The data to encrypt, in whole blocks.
        data: &'a [u8],
    },
    /// The parameters of HKDF.
    Hkdf {
        /// Whether to perform the extract step.
        extracts: bool,
        /// Whether to perform the expand step.
        expands: bool,
        /// The hash.
        hash: Hash,
        /// The salt, or empty.
        salt: &'a [u8],
        /// The handle of a key to use as the salt, or 0.
        salt_key: u64,
        /// The info input of the expand step.
        info: &'a [u8],
    },
    /// The parameters of the counter mode KDF.
    CounterKdf {
        /// The hash of the HMAC, or `None` for AES-CMAC.
        hash: Option<Hash>,
        /// The layout of the PRF input.
        input: List<KdfInput<'a>>,
    },
}

/// The parameters of RSAES-OAEP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Oaep<'a> {
    /// The hash of the label.
    pub hash: Hash,
    /// The hash of MGF1.
    pub mask: Hash,
    /// The label.
    pub label: &'a [u8],
}

/// A field in the PRF input of the counter mode KDF.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KdfInput<'a> {
    /// The block counter.
    Counter {
        /// The width: 8, 16, 24 or 32.
        bits: u8,
        /// Whether the least significant byte comes first.
        is_little_endian: bool,
    },
    /// The length of the derived key, in bits.
    Length {
        /// The width: 8 to 64.
        bits: u8,
        /// Whether the least significant byte comes first.
        is_little_endian: bool,
    },
    /// Literal bytes.
    Bytes(&'a [u8]),
}

impl<'a> Field<'a> for Parameter<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        Ok(match reader.field::<u8>()? {
            0 => Self::None,
            1 => Self::Iv(reader.field()?),
            2 => Self::Counter {
                bits: reader.field()?,
                block: reader.field()?,
            },
            3 => Self::Gcm {
                iv: reader.field()?,
                associated: reader.field()?,
                tag_bits: reader.field()?,
            },
            4 => Self::Pss {
                hash: reader.field()?,
                mask: reader.field()?,
                salt: reader.field()?,
            },
            5 => Self::Oaep(reader.field()?),
            6 => Self::RsaAes {
                key_bits: reader.field()?,
                oaep: reader.field()?,
            },
            7 => Self::Agreement {
                kdf: optional(reader)?,
                shared: reader.field()?,
                public: reader.field()?,
            },
            8 => Self::Signature {
                is_prehashed: reader.field()?,
                context: reader.field()?,
            },
            9 => Self::Hkdf {
                extracts: reader.field()?,
                expands: reader.field()?,
                hash: reader.field()?,
                salt: reader.field()?,
                salt_key: reader.field()?,
                info: reader.field()?,
            },
            10 => Self::CounterKdf {
                hash: optional(reader)?,
                input: reader.field()?,
            },
            11 => Self::Prehashed {
                hash: reader.field()?,
                context: reader.field()?,
            },
            12 => Self::GcmPrefixed {
                associated: reader.field()?,
                tag_bits: reader.field()?,
            },
            13 => Self::EncryptData {
                iv: reader.field()?,
                data: reader.field()?,
            },
            _ => return Err(Malformed),
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::None => out.push(0),
            Self::Iv(iv) => {
                out.push(1);
                iv.write(out);
            }
            Self::Counter { bits, block } => {
                out.push(2);
                bits.write(out);
                block.write(out);
            }
            Self::Gcm {
                iv,
                associated,
                tag_bits,
            } => {
                out.push(3);
                iv.write(out);
                associated.write(out);
                tag_bits.write(out);
            }
            Self::GcmPrefixed {
                associated,
                tag_bits,
            } => {
                out.push(12);
                associated.write(out);
                tag_bits.write(out);
            }
            Self::EncryptData { iv, data } => {
                out.push(13);
                iv.write(out);
                data.write(out);
            }
            Self::Pss { hash, mask, salt } => {
                out.push(4);
                hash.write(out);
                mask.write(out);
                salt.write(out);
            }
            Self::Oaep(oaep) => {
                out.push(5);
                oaep.write(out);
            }
            Self::RsaAes { key_bits, oaep } => {
                out.push(6);
                key_bits.write(out);
                oaep.write(out);
            }
            Self::Agreement {
                kdf,
                shared,
                public,
            } => {
                out.push(7);
                write_optional(*kdf, out);
                shared.write(out);
                public.write(out);
            }
            Self::Signature {
                is_prehashed,
                context,
            } => {
                out.push(8);
                is_prehashed.write(out);
                context.write(out);
            }
            Self::Hkdf {
                extracts,
                expands,
                hash,
                salt,
                salt_key,
                info,
            } => {
                out.push(9);
                extracts.write(out);
                expands.write(out);
                hash.write(out);
                salt.write(out);
                salt_key.write(out);
                info.write(out);
            }
            Self::CounterKdf { hash, input } => {
                out.push(10);
                write_optional(*hash, out);
                input.write(out);
            }
            Self::Prehashed { hash, context } => {
                out.push(11);
                hash.write(out);
                context.write(out);
            }
        }
    }
}

impl<'a> Field<'a> for Oaep<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        Ok(Self {
            hash: reader.field()?,
            mask: reader.field()?,
            label: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.hash.write(out);
        self.mask.write(out);
        self.label.write(out);
    }
}

impl<'a> Field<'a> for KdfInput<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        Ok(match reader.field::<u8>()? {
            1 => Self::Counter {
                bits: reader.field()?,
                is_little_endian: reader.field()?,
            },
            2 => Self::Length {
                bits: reader.field()?,
                is_little_endian: reader.field()?,
            },
            3 => Self::Bytes(reader.field()?),
            _ => return Err(Malformed),
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Counter {
                bits,
                is_little_endian,
            } => {
                out.push(1);
                bits.write(out);
                is_little_endian.write(out);
            }
            Self::Length {
                bits,
                is_little_endian,
            } => {
                out.push(2);
                bits.write(out);
                is_little_endian.write(out);
            }
            Self::Bytes(bytes) => {
                out.push(3);
                bytes.write(out);
            }
        }
    }
}

/// Reads an optional hash, where 0 means `None`.
fn optional(reader: &mut Reader<'_>) -> Result<Option<Hash>, Malformed> {
    let number: u8 = reader.field()?;
    if number == 0 {
        return Ok(None);
    }
    crate::wire::decode(&[number]).map(Some)
}

fn write_optional(hash: Option<Hash>, out: &mut Vec<u8>) {
    out.push(hash.map_or(0, Hash::number));
}
