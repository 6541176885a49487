//! Access key IDs, and the account that each belongs to.
//!
//! As in AWS, an ID is a prefix and 80 bits in Base32: a set bit, the account number in 40 bits,
//! and 39 random bits. The account of a temporary or deleted key is therefore known without a
//! record. IDs from a development server's seed or from an earlier release do not have this form,
//! so a record of the account is stored when one of those keys is deleted.

use minicbor::{Decode, Encode};
use strongroom_base::Env;
use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, Table};

use super::accounts::{ID_ALPHABET, LONG_TERM_PREFIX, TEMPORARY_PREFIX};
use crate::failure::Failure;
use crate::state::{AccountRule, State};
use crate::storage::records::{AccessKeyRecord, Stored, records, text};
use crate::storage::repository::{Changes, Repository};

const LETTERS: u32 = 16;
const LETTER_BITS: u32 = 5;
const RANDOM_BITS: u32 = 39;
const MARKER: u128 = 1 << (LETTERS * LETTER_BITS - 1);

/// A deleted long-term key whose ID does not contain its account.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DeletedAccessKeyRecord {
    /// The account that the key belonged to.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
}

records!(DeletedAccessKeyRecord);

/// Generates an ID for a key of `account`. `prefix` is `AKIA` for a long-term key and `ASIA` for a
/// session.
pub fn generate(env: &Env, prefix: &str, account: &AccountId) -> String {
    encode(prefix, account, u128::from_be_bytes(env.random_bytes()))
}

/// Returns the account of a current, temporary or deleted key, if it is an account of this server.
pub fn account_of(state: &State, id: &str) -> Result<Option<AccountId>, Failure> {
    if let Some(key) = state.records.access_key(id)? {
        return Ok(Some(key.record.account));
    }
    if let Some(deleted) = deleted_key(&state.records, id)? {
        return Ok(Some(deleted.record.account));
    }
    let Some(account) = decode(id) else {
        return Ok(None);
    };
    // An earlier release generated fully random IDs, which decode to an arbitrary number. So the
    // number counts only if that account exists.
    let exists = state.accounts == AccountRule::Every || state.records.account(&account)?.is_some();
    Ok(exists.then_some(account))
}

/// Adds to `changes` the record that [`account_of`] needs after `key` is deleted.
pub fn remember_deleted(
    records: &Repository,
    changes: Changes,
    key: &AccessKeyRecord,
) -> Result<Changes, Failure> {
    let account = key.account;
    if decode(&key.id) == Some(account) {
        return Ok(changes);
    }
    let previous = deleted_key(records, &key.id)?;
    let expect = previous.map_or(Expect::Absent, |stored| Expect::At(stored.version));
    let record = DeletedAccessKeyRecord { account };
    Ok(changes.put(store_name(&key.id), expect, &record))
}

fn deleted_key(
    records: &Repository,
    id: &str,
) -> Result<Option<Stored<DeletedAccessKeyRecord>>, Failure> {
    records.read(&store_name(id))
}

fn store_name(id: &str) -> Name {
    Name::new(Table::DeletedAccessKeys, &[id.as_bytes()])
}

fn encode(prefix: &str, account: &AccountId, random: u128) -> String {
    let digits = account.as_str().bytes();
    let number = digits.fold(0_u128, |number, digit| {
        number * 10 + u128::from(digit - b'0')
    });
    let bits = MARKER | (number << RANDOM_BITS) | (random % (1 << RANDOM_BITS));
    let letters = (0..LETTERS).rev().filter_map(|position| {
        let index = usize::try_from((bits >> (position * LETTER_BITS)) % 32).ok()?;
        ID_ALPHABET.get(index).copied().map(char::from)
    });
    prefix.chars().chain(letters).collect()
}

fn decode(id: &str) -> Option<AccountId> {
    let letters =
        (id.strip_prefix(LONG_TERM_PREFIX)).or_else(|| id.strip_prefix(TEMPORARY_PREFIX))?;
    if u32::try_from(letters.len()) != Ok(LETTERS) {
        return None;
    }
    let bits = letters.bytes().try_fold(0_u128, |bits, letter| {
        let index = ID_ALPHABET.iter().position(|known| *known == letter)?;
        Some((bits << LETTER_BITS) | u128::try_from(index).ok()?)
    })?;
    let number = bits.checked_sub(MARKER)? >> RANDOM_BITS;
    format!("{number:012}").parse().ok()
}

#[cfg(test)]
mod tests;
