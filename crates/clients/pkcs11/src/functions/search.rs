//! Object search (§5.7).

use cryptoki_sys::{CK_ULONG, CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED};

use crate::error::{Result, Rv};
use crate::handles;
use crate::operation::search::Search;
use crate::output::Unaligned;
use crate::session::Session;
use crate::template::Attribute;

/// Implements C_FindObjectsInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` if the session is already searching.
pub(crate) fn init(session: &Session, template: &[Attribute<'_>]) -> Result<()> {
    let mut state = session.state();
    if state.search.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    state.search = Some(Search::start(&session.slot, template)?);
    Ok(())
}

/// Implements C_FindObjects. Returns the number of handles written to `out`.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn next(session: &Session, out: &mut [Unaligned<CK_ULONG>]) -> Result<usize> {
    let mut state = session.state();
    let search = state.search.as_mut();
    let search = search.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    let mut count = 0;
    for target in out {
        let Some(found) = search.next(&session.slot)? else {
            break;
        };
        target.0 = handles::to_caller(session.slot.id, found);
        count += 1;
    }
    Ok(count)
}

/// Implements C_FindObjects with a null array, which AWS CloudHSM programs use to count matches.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn count(session: &Session, count_max: CK_ULONG) -> Result<usize> {
    let mut state = session.state();
    let search = state
        .search
        .as_mut()
        .ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    search.remaining(
        &session.slot,
        usize::try_from(count_max).unwrap_or(usize::MAX),
    )
}

/// Implements C_FindObjectsFinal.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn finish(session: &Session) -> Result<()> {
    let search = session.state().search.take();
    search.map(drop).ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))
}
