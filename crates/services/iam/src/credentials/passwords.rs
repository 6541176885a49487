//! Passwords: which an account allows, and how they are kept. Only their hashes leave this file.

use std::sync::LazyLock;

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::text::iam::credentials as text;
use strongroom_base::{Env, Secret};
use strongroom_core::failure::{Cause, Failure, Unreadable};
use strongroom_core::threads::queue::{Queue, Resource};
use strongroom_core::threads::scope;
use strongroom_crypto::kdf::{Argon2Block, Argon2Costs, Argon2Error, argon2id};

use crate::records::{PasswordHashRecord, PasswordPolicyRecord};

/// What a new password's hash costs: 19 MiB and two passes, what OWASP asks for at least.
const COSTS: Argon2Costs = Argon2Costs {
    memory_kib: 19 * 1024,
    iterations: 2,
    lanes: 1,
};

/// IAM User Guide, "Default password policy": without a policy of the account's own.
const LENGTH_MIN_DEFAULT: u32 = 8;
const KINDS_MIN_DEFAULT: usize = 3;
/// IAM API, UpdateAccountPasswordPolicy, RequireSymbols.
const SYMBOLS: &str = "!@#$%^&*()_+-=[]{}|'";

/// A kind of character that a policy may ask for.
struct Kind {
    is_one: fn(char) -> bool,
    is_required: fn(&PasswordPolicyRecord) -> bool,
    missing: &'static str,
}

const KINDS: [Kind; 4] = [
    Kind {
        is_one: |letter| letter.is_ascii_uppercase(),
        is_required: |policy| policy.uppercase,
        missing: text::PASSWORD_WITHOUT_UPPERCASE,
    },
    Kind {
        is_one: |letter| letter.is_ascii_lowercase(),
        is_required: |policy| policy.lowercase,
        missing: text::PASSWORD_WITHOUT_LOWERCASE,
    },
    Kind {
        is_one: |letter| letter.is_ascii_digit(),
        is_required: |policy| policy.numbers,
        missing: text::PASSWORD_WITHOUT_NUMBER,
    },
    Kind {
        is_one: |letter| SYMBOLS.contains(letter),
        is_required: |policy| policy.symbols,
        missing: text::PASSWORD_WITHOUT_SYMBOL,
    },
];

/// Refuses a password that the account does not allow. Errors: PasswordPolicyViolation.
pub(super) fn require_allowed(
    policy: Option<&PasswordPolicyRecord>,
    password: &Secret<String>,
) -> Result<(), Refusal> {
    let length_min = policy.map_or(LENGTH_MIN_DEFAULT, |policy| policy.length_min);
    let length = password.expose().chars().count();
    if u32::try_from(length).is_ok_and(|length| length < length_min) {
        return Err(violation(text::password_too_short(length_min)));
    }
    let has = |kind: &Kind| password.expose().chars().any(kind.is_one);
    let missing = KINDS.iter().filter(|kind| !has(kind));
    let Some(policy) = policy else {
        let missing: Vec<&str> = missing.map(|kind| kind.missing).collect();
        let more = (missing.len() + KINDS_MIN_DEFAULT).saturating_sub(KINDS.len());
        let text = || text::password_too_simple(more, &missing.join(", "));
        return if more > 0 {
            Err(violation(text()))
        } else {
            Ok(())
        };
    };
    let missing = missing.filter(|kind| (kind.is_required)(policy));
    let missing: Vec<&str> = missing.map(|kind| kind.missing).collect();
    match missing.is_empty() {
        true => Ok(()),
        false => Err(violation(missing.join(", "))),
    }
}

/// PasswordPolicyViolation.
pub(super) fn violation(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::PasswordPolicyViolation, text)
}

/// The hash of a new password.
pub(super) async fn hashed(
    env: &Env,
    password: &Secret<String>,
) -> Result<PasswordHashRecord, Failure> {
    let salt: [u8; 16] = env.random_bytes();
    let password = copied(password);
    hashing(move || {
        let hash = hash(&password, &salt, COSTS)?;
        Ok(PasswordHashRecord {
            salt,
            memory_kib: COSTS.memory_kib,
            iterations: COSTS.iterations,
            lanes: COSTS.lanes,
            hash: *hash.expose(),
        })
    })
    .await
}

/// Whether `password` is one of those.
pub(super) async fn is_one_of(
    password: &Secret<String>,
    known: Vec<PasswordHashRecord>,
) -> Result<bool, Failure> {
    let password = copied(password);
    hashing(move || {
        for known in known {
            let costs = Argon2Costs {
                memory_kib: known.memory_kib,
                iterations: known.iterations,
                lanes: known.lanes,
            };
            if hash(&password, &known.salt, costs)?.matches(&known.hash) {
                return Ok(true);
            }
        }
        Ok(false)
    })
    .await
}

fn copied(password: &Secret<String>) -> Secret<String> {
    Secret::new(password.expose().clone())
}

fn hash(
    password: &Secret<String>,
    salt: &[u8],
    costs: Argon2Costs,
) -> Result<Secret<[u8; 32]>, Argon2Error> {
    let mut memory = vec![Argon2Block::new(); costs.blocks()?];
    let mut hash = Secret::zeroed();
    let password = password.expose().as_bytes();
    argon2id(password, salt, costs, &mut memory, hash.expose_mut())?;
    Ok(hash)
}

/// Does work that takes a processor for long, on a thread that answers nobody else meanwhile. Errors: Throttling, when too many
/// wait for it.
async fn hashing<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Argon2Error> + Send + 'static,
) -> Result<T, Failure> {
    static TURNS: LazyLock<Queue> = LazyLock::new(|| Queue::new(Resource::Passwords));
    let done = TURNS.run_blocking(scope::party(), work).await?;
    let done = done.map_err(|_| Cause::Task("hashing a password"))?;
    // Only a stored hash can have costs that are out of bounds.
    done.map_err(|_| Unreadable.into())
}

#[cfg(test)]
mod tests;
