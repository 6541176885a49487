//! Retries an operation whose object was replaced between lookup and use. Every attempt is
//! authorized again, because the new object may have other tags or another KMS key.

use strongroom_aws::s3::Error;

use crate::gateway::Gateway;
use crate::reply::Reply;
use crate::request::Request;
use crate::store::replaced;

/// After this many attempts the client gets SlowDown, which SDKs retry.
const ATTEMPTS_MAX: usize = 24;

/// Runs a read. After a conflict, this gateway's writes to the key wait until the response begins.
pub(super) async fn read<F: Future<Output = Result<Reply, Error>>>(
    gateway: &Gateway,
    request: &Request,
    attempt: impl Fn() -> F,
) -> Result<Reply, Error> {
    match attempt().await {
        Err(error) if is_replaced(&error) => {}
        outcome => return outcome,
    }
    let paused = gateway.store.pause_writes(&request.bucket, &request.key);
    let _paused = paused.await.map_err(|it| request.store_error(it))?;
    Box::pin(run(attempt)).await
}

/// Runs an operation that changes nothing when it fails with [`replaced`].
pub(super) async fn run<F: Future<Output = Result<Reply, Error>>>(
    attempt: impl Fn() -> F,
) -> Result<Reply, Error> {
    for _ in 0..ATTEMPTS_MAX {
        match attempt().await {
            Err(error) if is_replaced(&error) => {}
            outcome => return outcome,
        }
    }
    Err(replaced())
}

fn is_replaced(error: &Error) -> bool {
    let replaced = replaced();
    error.code == replaced.code && error.message == replaced.message
}
