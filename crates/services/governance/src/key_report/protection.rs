//! Whether a key or an HSM cluster is protected, as ListProtectedResources would answer.

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::protection::Protection;

use super::page::Page;

const ACTION: &str = "strongroom:ListProtectedResources";

/// Returns whether the key or cluster `id` is protected. If the caller may not know that, it notes
/// the omission and returns `None`.
pub(super) fn is_on(
    call: &Call<'_>,
    page: &mut Page<'_>,
    id: &str,
) -> Result<Option<bool>, Failure> {
    if !page.may_list(call, "Protections of keys and HSM clusters", ACTION, "*")? {
        return Ok(None);
    }
    let protection = Protection::of(&call.core.records, call.caller.account, id)?;
    Ok(Some(protection.is_on()))
}
