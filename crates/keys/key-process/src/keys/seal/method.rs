//! The kinds of secret that open a slot, and their public parameters.

use std::num::NonZeroU8;

use strongroom_base::{Random, Secret};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::{self, Argon2Costs};
use strongroom_crypto::shamir;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::slot::{HARDWARE_LENGTH_MAX, HARDWARE_SECRET_LENGTH};
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{Field, List, Malformed, Reader};

use super::WorkingMemory;
use crate::keys::domain::random_key;
use crate::share::UnsealShare;

/// The shortest passphrase, in bytes.
pub const PASSPHRASE_LENGTH_MIN: usize = 12;
/// The longest passphrase, in bytes.
pub const PASSPHRASE_LENGTH_MAX: usize = 1024;
const KEY_FILE_LENGTH: usize = 32;
/// The costs of new passphrase seals: RFC 9106 §4, second recommended option.
const COSTS: Argon2Costs = Argon2Costs {
    memory_kib: 64 * 1024,
    iterations: 3,
    lanes: 1,
};

/// The secret that is to protect a new slot.
pub enum Plan {
    /// The 32 bytes of a key file.
    KeyFile(Secret<Vec<u8>>),
    /// A passphrase.
    Passphrase(Secret<Vec<u8>>),
    /// A random secret that is split into Shamir shares.
    Shares {
        /// The number of shares that unsealing needs.
        threshold: u8,
        /// The number of shares to create.
        shares: u8,
    },
    /// Shares from [`generate_shares`], which their creator has stored before the slot exists.
    GivenShares {
        /// The number of shares that unsealing needs.
        threshold: u8,
        /// All shares, in order.
        shares: Shares,
    },
    /// A secret, and the same secret sealed by a TPM.
    Tpm(Secret<Vec<u8>>, Vec<u8>),
    /// A secret, and the same secret encrypted by a PKCS#11 token.
    Pkcs11(Secret<Vec<u8>>, Vec<u8>),
}

/// Shares as operators keep them.
pub type Shares = Vec<Secret<Vec<u8>>>;

#[derive(Clone)]
pub(super) enum Method {
    KeyFile,
    Passphrase {
        costs: Argon2Costs,
        salt: [u8; 16],
    },
    /// Shamir shares. `digests` has the SHA-256 digest of each share, by which a valid share is
    /// recognized. They are safe to store, because a share has 256 random bits.
    Shares {
        threshold: u8,
        digests: List<[u8; 32]>,
    },
    /// This variant and `Pkcs11` hold the slot's secret as the device encrypted it. The key process
    /// does not interpret those bytes.
    Tpm(Vec<u8>),
    Pkcs11(Vec<u8>),
}

/// A key derived from a slot's secret. Every other key of the slot is derived from this key.
pub(super) type KeyEncryptionKey = Secret<[u8; 32]>;

impl Method {
    /// Prepares a new slot of `domain` from `plan`. Returns its method, its key-encryption key, and
    /// any shares for operators.
    pub(super) fn prepare(
        domain: &[u8; 16],
        plan: Plan,
        memory: &mut dyn WorkingMemory,
        random: &dyn Random,
    ) -> Result<(Self, KeyEncryptionKey, Shares), Code> {
        let fits = |secret: &Secret<Vec<u8>>, sealed: &[u8]| {
            secret.expose().len() == HARDWARE_SECRET_LENGTH && is_hardware_length(sealed)
        };
        let (method, secret, shares) = match plan {
            Plan::KeyFile(secret) if secret.expose().len() == KEY_FILE_LENGTH => {
                (Self::KeyFile, secret, Vec::new())
            }
            Plan::Passphrase(passphrase)
                if (PASSPHRASE_LENGTH_MIN..=PASSPHRASE_LENGTH_MAX)
                    .contains(&passphrase.expose().len()) =>
            {
                let mut salt = [0; 16];
                random.fill(&mut salt);
                let method = Self::Passphrase { costs: COSTS, salt };
                (method, passphrase, Vec::new())
            }
            Plan::Shares { threshold, shares } => {
                let shares = generate_shares(domain, threshold, shares, random)?;
                let adopted = adopt_shares(domain, threshold, &shares);
                let (method, secret) = adopted.ok_or(Code::Malformed)?;
                (method, secret, shares)
            }
            Plan::GivenShares { threshold, shares } => {
                let adopted = adopt_shares(domain, threshold, &shares);
                let (method, secret) = adopted.ok_or(Code::Malformed)?;
                (method, secret, Vec::new())
            }
            Plan::Tpm(secret, sealed) if fits(&secret, &sealed) => {
                (Self::Tpm(sealed), secret, Vec::new())
            }
            Plan::Pkcs11(secret, sealed) if fits(&secret, &sealed) => {
                (Self::Pkcs11(sealed), secret, Vec::new())
            }
            Plan::KeyFile(_) | Plan::Passphrase(_) | Plan::Tpm(..) | Plan::Pkcs11(..) => {
                return Err(Code::Malformed);
            }
        };
        let key = method.derive_key(domain, secret.expose(), memory)?;
        Ok((method, key, shares))
    }

    /// Derives the slot's key-encryption key from `secret`. For a slot with shares, `secret` is the
    /// result of combining them.
    pub(super) fn derive_key(
        &self,
        domain: &[u8; 16],
        secret: &[u8],
        memory: &mut dyn WorkingMemory,
    ) -> Result<KeyEncryptionKey, Code> {
        let input = match self {
            Self::Passphrase { costs, salt } => {
                HmacSha256::new(hash_passphrase(secret, *costs, salt, memory)?.expose())
            }
            _ => HmacSha256::new(secret),
        };
        let context: [&[u8]; 2] = [&[self.kind().number()], domain];
        Ok(kdf::derive_key(&input, b"strongroom seal v1", &context))
    }

    pub(super) fn kind(&self) -> SealKind {
        match self {
            Self::KeyFile => SealKind::KeyFile,
            Self::Passphrase { .. } => SealKind::Passphrase,
            Self::Shares { .. } => SealKind::Shares,
            Self::Tpm(_) => SealKind::Tpm,
            Self::Pkcs11(_) => SealKind::Pkcs11,
        }
    }
}

/// The kind, followed by the parameters as one byte string.
impl Field<'_> for Method {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (kind, parameters): (SealKind, &[u8]) = (reader.field()?, reader.field()?);
        let mut reader = Reader::new(parameters);
        let method = match kind {
            SealKind::KeyFile => Self::KeyFile,
            SealKind::Passphrase => Self::Passphrase {
                costs: Argon2Costs {
                    memory_kib: reader.field()?,
                    iterations: reader.field()?,
                    lanes: reader.field()?,
                },
                salt: reader.field()?,
            },
            SealKind::Shares => Self::Shares {
                threshold: reader.field()?,
                digests: reader.field()?,
            },
            _ if !is_hardware_length(parameters) => return Err(Malformed),
            SealKind::Tpm => return Ok(Self::Tpm(parameters.to_vec())),
            SealKind::Pkcs11 => return Ok(Self::Pkcs11(parameters.to_vec())),
        };
        reader.end()?;
        Ok(method)
    }

    fn write(&self, out: &mut Vec<u8>) {
        let mut parameters = Vec::new();
        match self {
            Self::KeyFile => {}
            Self::Passphrase { costs, salt } => {
                for cost in [costs.memory_kib, costs.iterations, costs.lanes] {
                    cost.write(&mut parameters);
                }
                salt.write(&mut parameters);
            }
            Self::Shares { threshold, digests } => {
                threshold.write(&mut parameters);
                digests.write(&mut parameters);
            }
            Self::Tpm(sealed) | Self::Pkcs11(sealed) => parameters.extend_from_slice(sealed),
        }
        self.kind().write(out);
        parameters.write(out);
    }
}

fn is_hardware_length(sealed: &[u8]) -> bool {
    (1..=HARDWARE_LENGTH_MAX).contains(&sealed.len())
}

/// Splits a new random secret into `count` shares for a slot of `domain`.
///
/// # Errors
/// [`Code::Malformed`] if the threshold or the count is out of bounds.
pub fn generate_shares(
    domain: &[u8; 16],
    threshold: u8,
    count: u8,
    random: &dyn Random,
) -> Result<Shares, Code> {
    let secret = random_key(random);
    let points =
        shamir::split(secret.expose(), threshold, count, random).map_err(|_| Code::Malformed)?;
    let [a, b, c, d, ..] = *domain;
    let encode = |point: &shamir::Share| {
        UnsealShare {
            domain: [a, b, c, d],
            number: point.x.get(),
            value: Secret::new(*point.y.expose()),
        }
        .to_bytes()
    };
    Ok(points.iter().map(encode).collect())
}

/// Returns the secret that `shares` determine.
pub(super) fn combine<'s>(
    threshold: u8,
    shares: impl Iterator<Item = &'s UnsealShare>,
) -> Option<Secret<[u8; 32]>> {
    let points = shares.map(|share| {
        Some(shamir::Share {
            x: NonZeroU8::new(share.number)?,
            y: Secret::new(*share.value.expose()),
        })
    });
    shamir::combine(threshold, &points.collect::<Option<Vec<_>>>()?).ok()
}

/// Returns the method and the secret of a slot for the given `shares`. Returns `None` unless they
/// are valid shares of `domain`, in order, and every set of `threshold` shares yields the same
/// secret.
fn adopt_shares(
    domain: &[u8; 16],
    threshold: u8,
    shares: &Shares,
) -> Option<(Method, Secret<Vec<u8>>)> {
    let parse = |(bytes, number): (&Secret<Vec<u8>>, usize)| {
        let share = UnsealShare::from_bytes(bytes.expose()).ok()?;
        (usize::from(share.number) == number && domain.starts_with(&share.domain)).then_some(share)
    };
    let parsed: Vec<_> = shares.iter().zip(1..).map(parse).collect::<Option<_>>()?;
    let secret = combine(threshold, parsed.iter())?;
    // Checking consecutive shares covers every subset. Neighbouring windows have all but one share
    // in common, so if they yield the same secret, they lie on the same polynomial.
    for window in parsed.windows(usize::from(threshold)) {
        if !combine(threshold, window.iter())?.matches(secret.expose()) {
            return None;
        }
    }
    let digests = shares.iter().map(|share| sha256(&[share.expose()]));
    let method = Method::Shares {
        threshold,
        digests: List(digests.collect()),
    };
    Some((method, secret.expose().to_vec().into()))
}

fn hash_passphrase(
    passphrase: &[u8],
    costs: Argon2Costs,
    salt: &[u8; 16],
    memory: &mut dyn WorkingMemory,
) -> Result<Secret<Vec<u8>>, Code> {
    let mut hashed = Secret::from(vec![0; 32]);
    let mut result = Err(());
    let lent = memory.lend(costs.memory_kib, &mut |blocks| {
        result =
            kdf::argon2id(passphrase, salt, costs, blocks, hashed.expose_mut()).map_err(|_| ());
    });
    if !lent {
        return Err(Code::Busy);
    }
    result.map_err(|()| Code::SealUnreadable)?;
    Ok(hashed)
}
