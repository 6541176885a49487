//! Users and their credentials. Passwords are stored only as Argon2id hashes, and failed attempts
//! are stored with the user.

mod mfa;

use strongroom_base::{Random, Secret};
use strongroom_crypto::kdf::{self, Argon2Costs};
use strongroom_key_process::keys::seal::WorkingMemory;
use strongroom_key_protocol::application::{
    ATTEMPTS_MAX, PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MIN, PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
    Role, USER_NAME_LENGTH_MAX,
};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Field, List, Malformed, Reader};

pub(crate) use mfa::MfaKey;

/// Higher costs would add no protection, because verifiers are sealed under the cluster's root key.
const COSTS: Argon2Costs = Argon2Costs {
    memory_kib: 8 * 1024,
    iterations: 1,
    lanes: 1,
};
const FORMAT: u8 = 1;
/// The format that ends with former passwords.
const FORMAT_WITH_HISTORY: u8 = 2;
/// The number of former passwords that are recognized.
const FORMER_PASSWORDS_MAX: usize = 2;

/// An admin or crypto user.
#[derive(Clone)]
pub(crate) struct User {
    /// Random and nonzero, so that a new user does not inherit the objects or logins of a deleted
    /// one.
    pub(crate) id: u32,
    /// Orders users and determines the record id. Concurrent creations take the same index and
    /// conflict, so the one that retries sees the other's name.
    pub(crate) index: u32,
    pub(crate) role: Role,
    /// In lower case.
    pub(crate) name: String,
    /// The number of failed attempts since the last successful one.
    pub(crate) attempts: u8,
    /// The key for approvals and MFA, if one is registered.
    pub(crate) mfa_key: Option<MfaKey>,
    verifier: Verifier,
    /// The former passwords, newest first.
    former: Vec<Verifier>,
}

/// A salted password hash.
#[derive(Clone)]
pub(crate) struct Verifier {
    costs: Argon2Costs,
    salt: [u8; 16],
    hash: [u8; 32],
}

/// A password with a valid length and valid characters.
pub(crate) struct Password(Secret<Vec<u8>>);

impl Password {
    /// Validates a new password.
    ///
    /// # Errors
    /// [`ErrorCode::PinLengthRange`] if it is too short or too long, and [`ErrorCode::PinInvalid`]
    /// if it is not UTF-8 or contains control characters.
    pub(crate) fn for_storage(
        password: &[u8],
        is_for_development: bool,
    ) -> Result<Self, ErrorCode> {
        let length_min = match is_for_development {
            true => PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
            false => PASSWORD_LENGTH_MIN,
        };
        if password.len() < length_min {
            return Err(ErrorCode::PinLengthRange);
        }
        Self::for_verification(password)
    }

    /// Validates a password that is to be verified.
    ///
    /// # Errors
    /// The same as [`Password::for_storage`], without the minimum length.
    pub(crate) fn for_verification(password: &[u8]) -> Result<Self, ErrorCode> {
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
    /// Creates a user without an MFA key.
    pub(crate) fn new(
        (id, index): (u32, u32),
        role: Role,
        name: String,
        verifier: Verifier,
    ) -> Self {
        Self {
            id,
            index,
            role,
            name,
            attempts: 0,
            mfa_key: None,
            verifier,
            former: Vec::new(),
        }
    }

    /// Returns an unlocked copy with a new password.
    pub(crate) fn with_password(&self, verifier: Verifier) -> Self {
        let former = std::iter::once(&self.verifier).chain(&self.former);
        Self {
            attempts: 0,
            verifier,
            former: former.take(FORMER_PASSWORDS_MAX).cloned().collect(),
            ..self.clone()
        }
    }

    /// Returns a copy without former passwords.
    pub(crate) fn without_history(&self) -> Self {
        Self {
            former: Vec::new(),
            ..self.clone()
        }
    }

    pub(crate) fn with_attempts(&self, attempts: u8) -> Self {
        Self {
            attempts,
            ..self.clone()
        }
    }

    /// Returns a copy with another MFA key, or none. Existing logins stay valid.
    pub(crate) fn with_mfa_key(&self, mfa_key: Option<MfaKey>) -> Self {
        Self {
            mfa_key,
            ..self.clone()
        }
    }

    pub(crate) fn with_index(&self, index: u32) -> Self {
        Self {
            index,
            ..self.clone()
        }
    }

    /// Returns a nonzero number that identifies the current password. A login is valid only for its
    /// generation. It is random rather than a counter, because cloned clusters accept each other's
    /// tickets and may have different passwords for the same user.
    pub(crate) fn generation(&self) -> u32 {
        let [first, second, third, fourth, ..] = self.verifier.salt;
        u32::from_be_bytes([first, second, third, fourth]).max(1)
    }

    /// Whether `other` is the same user with the same password and MFA key.
    pub(crate) fn has_credentials_of(&self, other: &Self) -> bool {
        self.id == other.id
            && self.verifier.salt == other.verifier.salt
            && self.mfa_key == other.mfa_key
    }

    /// Whether logging in requires a signature.
    pub(crate) fn requires_mfa(&self) -> bool {
        let mfa_key = self.mfa_key.as_ref();
        mfa_key.is_some_and(|mfa_key| mfa_key.is_for_login)
    }

    /// Whether failed attempts have locked the user out.
    pub(crate) fn is_locked(&self) -> bool {
        self.attempts >= ATTEMPTS_MAX
    }

    /// Verifies a password, which takes several milliseconds.
    ///
    /// # Errors
    /// The same as [`Verifier::new`].
    pub(crate) fn verify_password(
        &self,
        password: &Password,
        memory: &mut dyn WorkingMemory,
    ) -> Result<bool, ErrorCode> {
        self.verifier.verify(password, memory)
    }

    /// Whether any former password is known.
    pub(crate) fn has_history(&self) -> bool {
        !self.former.is_empty()
    }

    /// Whether `password` is a former one and not the current one. One that cannot be hashed is not.
    // INVARIANT: this runs before an attempt is counted, so neither its result nor its duration
    // distinguishes the current password from a wrong one.
    pub(crate) fn had_password(&self, password: &Password, memory: &mut dyn WorkingMemory) -> bool {
        let mut is_former = false;
        for former in &self.former {
            is_former |= former.verify(password, memory) == Ok(true);
        }
        let is_outdated = self.verifier.verify(password, memory) == Ok(false);
        is_former & is_outdated
    }

    /// Encodes the content of the stored record.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let format = match self.former.is_empty() {
            true => FORMAT,
            false => FORMAT_WITH_HISTORY,
        };
        let mut out = vec![format];
        self.id.write(&mut out);
        self.index.write(&mut out);
        self.role.write(&mut out);
        self.name.write(&mut out);
        self.attempts.write(&mut out);
        List(self.mfa_key.iter().cloned().collect()).write(&mut out);
        self.verifier.write(&mut out);
        if format == FORMAT_WITH_HISTORY {
            List(self.former.clone()).write(&mut out);
        }
        out
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// [`Malformed`] if the bytes are invalid or in an unknown format.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let format = reader.field::<u8>()?;
        let user = Self {
            id: reader.field()?,
            index: reader.field()?,
            role: reader.field()?,
            name: reader.field()?,
            attempts: reader.field()?,
            mfa_key: reader.field::<List<MfaKey>>()?.0.pop(),
            verifier: reader.field()?,
            former: match format {
                FORMAT => Vec::new(),
                FORMAT_WITH_HISTORY => reader.field::<List<Verifier>>()?.0,
                _ => return Err(Malformed),
            },
        };
        reader.end()?;
        Ok(user)
    }
}

impl Verifier {
    /// Hashes a password, which takes several milliseconds.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if the working memory is unavailable.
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

    fn verify(
        &self,
        password: &Password,
        memory: &mut dyn WorkingMemory,
    ) -> Result<bool, ErrorCode> {
        Ok(password
            .hash(self.costs, &self.salt, memory)?
            .matches(&self.hash))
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

/// Validates a user name and converts it to lower case.
///
/// # Errors
/// [`ErrorCode::ArgumentsBad`] for an invalid length or character.
pub(crate) fn name(name: &[u8]) -> Result<String, ErrorCode> {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    if !(1..=USER_NAME_LENGTH_MAX).contains(&name.len()) || !name.iter().all(is_allowed) {
        return Err(ErrorCode::ArgumentsBad);
    }
    let name = name.to_ascii_lowercase();
    String::from_utf8(name).map_err(|_| ErrorCode::ArgumentsBad)
}

#[cfg(test)]
mod tests;
