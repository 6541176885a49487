//! Strict audit, under which an account's responses wait until their audit records are on disk.
//! Only operators can set it, and a change is in force by the time their command returns.

use strongroom_base::id::AccountId;

use crate::access::guardrails::{Unchanged, change_account, existing};
use crate::call::Call;
use crate::storage::records::{AccountRecord, Strictness};
use crate::unsealed::Core;

/// Sets the audit strictness of `account`.
pub async fn change(core: &Core, account: &str, strictness: Strictness) -> Result<(), Unchanged> {
    let account = existing(core, account)?;
    let (operation, strict_audit) = match strictness {
        Strictness::Strict => ("SetStrictAudit", Some(true)),
        Strictness::Usual => ("RemoveStrictAudit", None),
    };
    let change = |record: &mut AccountRecord| record.strict_audit = strict_audit;
    change_account(core, account, operation, change).await
}

/// Returns the audit strictness of `call`. It is strict if the server, the caller's account or an
/// owner of the call's resources requires that, because all these accounts receive the event. An
/// unreadable setting is treated as strict.
pub(crate) fn of_call(call: &Call<'_>) -> Strictness {
    let caller = std::iter::once(call.caller.account);
    of_accounts(call.core, caller.chain(call.other_owners()))
}

/// Returns the strictness for a record that concerns `accounts`.
pub fn of_accounts(core: &Core, accounts: impl IntoIterator<Item = AccountId>) -> Strictness {
    if core.settings.strictness == Strictness::Strict {
        return Strictness::Strict;
    }
    let is_strict = accounts.into_iter().any(|account| {
        let of_account = core.records.strictness(&account);
        of_account.unwrap_or(Strictness::Strict) == Strictness::Strict
    });
    is_strict.into()
}
