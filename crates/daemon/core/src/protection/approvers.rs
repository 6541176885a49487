//! The approvers of an account. They are public keys and not IAM identities, because an administrator
//! can create credentials for any identity.

use std::collections::BTreeSet;

use strongroom_approval::{KEY_BITS, PublicKey};
use strongroom_aws::error::KmsException;
use strongroom_base::hex;
use strongroom_base::id::AccountId;
use strongroom_crypto::digest::sha256;
use strongroom_store::{Expect, Name, ServiceTable, Table};

use super::guard::{Impact, Write};
use crate::failure::{Failure, refuse_with};
use crate::storage::records::{ApproverRecord, ApproversRecord, Stored};
use crate::storage::repository::{Changes, Repository};

/// The table with the approvers of each account. A row is never deleted, so its version never
/// repeats.
pub const APPROVERS: Table = Table::Service(&ServiceTable {
    number: 245,
    name: "Approvers",
    holds: None,
});
/// The most approvers of an account.
pub const APPROVERS_MAX: usize = 16;

const APPROVERS_MIN: usize = 3;
const THRESHOLD_MIN: usize = 2;
const NAME_BYTES_MAX: usize = 64;

/// Why a set of approvers is not acceptable.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidApprovers {
    #[error("an account needs {APPROVERS_MIN} to {APPROVERS_MAX} approvers")]
    Count,
    #[error(
        "the threshold must be at least {THRESHOLD_MIN}, and below the number of approvers, so that \
         one lost key blocks nothing"
    )]
    Threshold,
    #[error("a name must have 1 to {NAME_BYTES_MAX} letters, digits or characters of +.@_-")]
    Name,
    #[error("the name {0} occurs twice")]
    RepeatedName(String),
    #[error(
        "the key of {0} is not an RSA key of {KEY_BITS} bits from `strongroom approver new-key`"
    )]
    Key(String),
    #[error("{0} has the key of another approver, and each person needs their own")]
    RepeatedKey(String),
}

/// Returns the approvers of `account`, if it has any.
pub fn of(
    records: &Repository,
    account: AccountId,
) -> Result<Option<Stored<ApproversRecord>>, Failure> {
    records.read(&row(account))
}

/// As [`of`]. Errors: ValidationException if the account has none.
pub fn require(
    records: &Repository,
    account: AccountId,
) -> Result<Stored<ApproversRecord>, Failure> {
    of(records, account)?.ok_or_else(|| {
        let text = format!(
            "The account has no approvers. Ask a holder of the unseal secret to enrol them with \
             `strongroom account set-approvers {account}`."
        );
        refuse_with(KmsException::Validation, text)
    })
}

/// Returns the precondition for overwriting the approvers of `account`, and their record if it is
/// readable. Unlike [`of`], this succeeds for a damaged record.
pub fn replaceable(
    records: &Repository,
    account: AccountId,
) -> Result<(Expect, Option<ApproversRecord>), Failure> {
    records.read_replaceable(&row(account))
}

/// Adds the write of `record`, which must come from [`validate`], to `changes`.
pub fn put(changes: Changes, expect: Expect, record: &ApproversRecord) -> Changes {
    changes.put(row(record.account), expect, record)
}

/// Returns the record of these approvers, with their keys in the canonical encoding.
pub fn validate(
    account: AccountId,
    mut approvers: Vec<ApproverRecord>,
    threshold: u8,
) -> Result<ApproversRecord, InvalidApprovers> {
    if !(APPROVERS_MIN..=APPROVERS_MAX).contains(&approvers.len()) {
        return Err(InvalidApprovers::Count);
    }
    if !(THRESHOLD_MIN..approvers.len()).contains(&threshold.into()) {
        return Err(InvalidApprovers::Threshold);
    }
    approvers.sort_by(|one, other| one.name.cmp(&other.name));
    let (mut names, mut keys) = (BTreeSet::new(), BTreeSet::new());
    for ApproverRecord { name, public_key } in &mut approvers {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"+.@_-".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_plain) {
            return Err(InvalidApprovers::Name);
        }
        if !names.insert(name.to_ascii_lowercase()) {
            return Err(InvalidApprovers::RepeatedName(name.clone()));
        }
        let key = PublicKey::from_spki(public_key);
        let key = key.map_err(|_| InvalidApprovers::Key(name.clone()))?;
        if !keys.insert(key.fingerprint()) {
            return Err(InvalidApprovers::RepeatedKey(name.clone()));
        }
        *public_key = key.spki().to_vec();
    }
    Ok(ApproversRecord {
        account,
        approvers,
        threshold,
    })
}

/// Returns the fingerprint that `strongroom approver new-key` has shown to this approver.
pub fn fingerprint(approver: &ApproverRecord) -> String {
    hex::encode(&sha256(&[&approver.public_key]))
}

/// Returns a text such as `the approval of 2 of alice (FINGERPRINT), …`.
pub fn in_words(record: &ApproversRecord) -> String {
    let named = |one: &ApproverRecord| format!("{} ({})", one.name, fingerprint(one));
    let all = Vec::from_iter(record.approvers.iter().map(named));
    format!("the approval of {} of {}", record.threshold, all.join(", "))
}

/// Returns the name of the approver who has made `signature` over `text`.
pub(super) fn signer<'r>(
    record: &'r ApproversRecord,
    text: &str,
    signature: &[u8],
) -> Option<&'r str> {
    let has_signed = |approver: &&ApproverRecord| {
        let key = PublicKey::from_spki(&approver.public_key);
        key.is_ok_and(|key| key.verify_text(text, signature).is_ok())
    };
    let signer = record.approvers.iter().find(has_signed)?;
    Some(&signer.name)
}

/// Describes a write to the table of approvers for the gate. Every change that a call makes to the
/// approvers needs the approval of the present ones.
pub(super) fn guard(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    let account = write.component(0)?;
    let new = write.written::<ApproversRecord>()?;
    Ok(Some(Impact {
        account,
        protected_id: None,
        arn: format!("arn:aws:strongroom::{account}:approvers"),
        row: write.name.clone(),
        details: Vec::new(),
        words: format!(
            "Change the approvers. Protected resources then need {}.",
            new.as_ref().map_or("no approval".to_owned(), in_words)
        ),
    }))
}

pub(super) fn row(account: AccountId) -> Name {
    Name::new(APPROVERS, &[account.as_str().as_bytes()])
}
