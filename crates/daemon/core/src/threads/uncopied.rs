//! Tells a request's listener when the request has revoked access, but the revocation could not be
//! copied to the backup journal. The request still succeeds, so that an emergency script does not
//! stop half-way.

use std::cell::Cell;
use std::pin::Pin;

tokio::task_local! {
    static IS_UNCOPIED: Cell<bool>;
}

/// Runs the calls of one request, and also returns whether the journal lacks one of their revocations.
/// `work` is pinned by the caller, so that its future is not stored twice.
pub async fn watch<F: Future>(work: Pin<&mut F>) -> (F::Output, bool) {
    let watching = async { (work.await, IS_UNCOPIED.with(Cell::get)) };
    IS_UNCOPIED.scope(Cell::new(false), watching).await
}

/// Records an uncopied revocation for the current request. Does nothing outside a request.
pub fn note() {
    let _ = IS_UNCOPIED.try_with(|is_uncopied| is_uncopied.set(true));
}
