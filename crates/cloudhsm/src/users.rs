//! Users of a cluster: who they are, and how they prove it. A password is never kept, and no attempt is forgotten.

mod mfa;

use strongroom_base::{Random, Secret};
use strongroom_crypto::kdf::{self, Argon2Costs};
use strongroom_hsm::keys::seal::WorkingMemory;
use strongroom_hsm_api::application::{
    ATTEMPTS_MAX, PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MIN, PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
    Role, USER_NAME_LENGTH_MAX,
};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{Field, List, Malformed, Reader};

pub(crate) use mfa::Factor;

/// More would protect nobody: verifiers lie under the root key of the cluster.
const COSTS: Argon2Costs = Argon2Costs {
    memory_kib: 8 * 1024,
    iterations: 1,
    lanes: 1,
};
const FORMAT: u8 = 1;

/// A user.
#[derive(Clone)]
pub(crate) struct User {
    /// Drawn at random, so that nobody gets the objects and logins of a user who was deleted. Never 0.
    pub(crate) id: u32,
    /// Its place among users, which names its record. Of two who take the same place at once, one has to try again, and then
    /// sees the other's name.
    pub(crate) place: u32,
    pub(crate) role: Role,
    /// In lower case.
    pub(crate) name: String,
    /// Wrong passwords since the last right one.
    pub(crate) attempts: u8,
    /// What it signs with, if it does.
    pub(crate) factor: Option<Factor>,
    verifier: Verifier,
}

/// What tells whether a password is right.
#[derive(Clone)]
pub(crate) struct Verifier {
    costs: Argon2Costs,
    salt: [u8; 16],
    hash: [u8; 32],
}

/// A password that may be one.
pub(crate) struct Password(Secret<Vec<u8>>);

impl Password {
    /// Takes a password for somebody to have from now on.
    ///
    /// # Errors
    /// [`ErrorCode::PinLengthRange`], or [`ErrorCode::PinInvalid`] for what cannot be typed.
    pub(crate) fn chosen(password: &[u8], is_for_development: bool) -> Result<Self, ErrorCode> {
        let least = match is_for_development {
            true => PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
            false => PASSWORD_LENGTH_MIN,
        };
        if password.len() < least {
            return Err(ErrorCode::PinLengthRange);
        }
        Self::offered(password)
    }

    /// Takes a password to be compared.
    ///
    /// # Errors
    /// As of [`Password::chosen`], but it may be short.
    pub(crate) fn offered(password: &[u8]) -> Result<Self, ErrorCode> {
        if password.len() > PASSWORD_LENGTH_MAX {
            return Err(ErrorCode::PinLengthRange);
        }
        match std::str::from_utf8(password) {
            Ok(text) if !text.chars().any(char::is_control) => Ok(Self(password.to_vec().into())),
            _ => Err(ErrorCode::PinInvalid),
        }
    }

    fn hash(
        &self,
        costs: Argon2Costs,
        salt: &[u8; 16],
        memory: &mut dyn WorkingMemory,
    ) -> Result<Secret<[u8; 32]>, ErrorCode> {
        let mut hashed = Secret::<[u8; 32]>::zeroed();
        let mut outcome = Err(ErrorCode::GeneralError);
        let lent = memory.lend(costs.memory_kib, &mut |blocks| {
            outcome = kdf::argon2id(self.0.expose(), salt, costs, blocks, hashed.expose_mut())
                .map_err(|_| ErrorCode::GeneralError);
        });
        if !lent {
            return Err(ErrorCode::DeviceMemory);
        }
        outcome.map(|()| hashed)
    }
}

impl User {
    /// Creates a user without a signing key.
    pub(crate) fn new(
        (id, place): (u32, u32),
        role: Role,
        name: String,
        verifier: Verifier,
    ) -> Self {
        Self {
            id,
            place,
            role,
            name,
            attempts: 0,
            factor: None,
            verifier,
        }
    }

    /// The same user with another password, unlocked.
    pub(crate) fn with_password(&self, verifier: Verifier) -> Self {
        Self {
            attempts: 0,
            verifier,
            ..self.clone()
        }
    }

    /// The same user with so many wrong passwords.
    pub(crate) fn with_attempts(&self, attempts: u8) -> Self {
        Self {
            attempts,
            ..self.clone()
        }
    }

    /// The same user with another key for signatures, or without one. What is open stays open.
    pub(crate) fn with_factor(&self, factor: Option<Factor>) -> Self {
        Self {
            factor,
            ..self.clone()
        }
    }

    /// The same user in another place.
    pub(crate) fn at(&self, place: u32) -> Self {
        Self {
            place,
            ..self.clone()
        }
    }

    /// Tells its passwords apart: what an older one opened is closed. Never 0, and no number that is counted: clusters that come
    /// from one backup take each other's tickets, and there the same user may have other passwords.
    pub(crate) fn generation(&self) -> u32 {
        let [first, second, third, fourth, ..] = self.verifier.salt;
        u32::from_be_bytes([first, second, third, fourth]).max(1)
    }

    /// Whether `other` is the same user with the same password and signing key.
    pub(crate) fn has_credentials_of(&self, other: &Self) -> bool {
        self.id == other.id
            && self.verifier.salt == other.verifier.salt
            && self.factor == other.factor
    }

    /// Whether it must sign when it logs in.
    pub(crate) fn must_sign(&self) -> bool {
        let factor = self.factor.as_ref();
        factor.is_some_and(|factor| factor.is_for_login)
    }

    /// Whether it had too many wrong passwords.
    pub(crate) fn is_locked(&self) -> bool {
        self.attempts >= ATTEMPTS_MAX
    }

    /// Whether this is its password. Takes some milliseconds.
    ///
    /// # Errors
    /// As of [`Verifier::new`].
    pub(crate) fn has(
        &self,
        password: &Password,
        memory: &mut dyn WorkingMemory,
    ) -> Result<bool, ErrorCode> {
        let Verifier { costs, salt, hash } = &self.verifier;
        Ok(password.hash(*costs, salt, memory)?.matches(hash))
    }

    /// What a record holds of it.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.id.write(&mut out);
        self.place.write(&mut out);
        self.role.write(&mut out);
        self.name.write(&mut out);
        self.attempts.write(&mut out);
        List(self.factor.iter().cloned().collect()).write(&mut out);
        self.verifier.write(&mut out);
        out
    }

    /// Reads what [`User::encode`] wrote.
    ///
    /// # Errors
    /// [`Malformed`] when this version did not.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let user = Self {
            id: reader.field()?,
            place: reader.field()?,
            role: reader.field()?,
            name: reader.field()?,
            attempts: reader.field()?,
            factor: reader.field::<List<Factor>>()?.0.pop(),
            verifier: reader.field()?,
        };
        reader.end()?;
        Ok(user)
    }
}

impl Verifier {
    /// That of a password. Takes some milliseconds.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] without memory to hash it in.
    pub(crate) fn new(
        password: &Password,
        memory: &mut dyn WorkingMemory,
        random: &dyn Random,
    ) -> Result<Self, ErrorCode> {
        let mut salt = [0; 16];
        random.fill(&mut salt);
        let hash = password.hash(COSTS, &salt, memory)?;
        Ok(Self {
            costs: COSTS,
            salt,
            hash: *hash.expose(),
        })
    }
}

impl Field<'_> for Verifier {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            costs: Argon2Costs {
                memory_kib: reader.field()?,
                iterations: reader.field()?,
                lanes: reader.field()?,
            },
            salt: reader.field()?,
            hash: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.costs.memory_kib.write(out);
        self.costs.iterations.write(out);
        self.costs.lanes.write(out);
        self.salt.write(out);
        self.hash.write(out);
    }
}

/// The name of a user as it is kept: case does not matter.
///
/// # Errors
/// [`ErrorCode::ArgumentsBad`] for what is no name.
pub(crate) fn name(name: &[u8]) -> Result<String, ErrorCode> {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    if !(1..=USER_NAME_LENGTH_MAX).contains(&name.len()) || !name.iter().all(is_allowed) {
        return Err(ErrorCode::ArgumentsBad);
    }
    let name = name.to_ascii_lowercase();
    String::from_utf8(name).map_err(|_| ErrorCode::ArgumentsBad)
}
