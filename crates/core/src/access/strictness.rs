//! Strict audit: whether replies to an account wait until their records are on the disk. Set by operators, never by
//! anybody inside an account; in force when it is answered.

use strongroom_base::id::AccountId;

use crate::access::guardrails::{Unchanged, change_account, existing};
use crate::call::Call;
use crate::kms::Kms;
use crate::storage::records::{AccountRecord, Strictness};

/// Sets how strict the audit of `account` is.
pub async fn change(kms: &Kms, account: &str, strictness: Strictness) -> Result<(), Unchanged> {
    let account = existing(kms, account)?;
    let (operation, strict_audit) = match strictness {
        Strictness::Strict => ("SetStrictAudit", Some(true)),
        Strictness::Usual => ("RemoveStrictAudit", None),
    };
    let change = |record: &mut AccountRecord| record.strict_audit = strict_audit;
    change_account(kms, account, operation, change).await
}

/// How strict the audit of `call` is: the caller's account counts, and so do those whose keys were used, as they are
/// told of it too. What cannot be read counts as strict.
pub(crate) fn of_call(call: &Call<'_>) -> Strictness {
    let caller = std::iter::once(call.caller.account);
    of_accounts(call.kms, caller.chain(call.other_owners()))
}

/// Returns the strictness for a record that concerns `accounts`.
pub fn of_accounts(kms: &Kms, accounts: impl IntoIterator<Item = AccountId>) -> Strictness {
    if kms.settings.strictness == Strictness::Strict {
        return Strictness::Strict;
    }
    let is_strict = accounts.into_iter().any(|account| {
        let of_account = kms.records.strictness(&account);
        of_account.unwrap_or(Strictness::Strict) == Strictness::Strict
    });
    is_strict.into()
}
