//! Waits for slow work in the key process. A call that had to wait is authorized again, because its
//! key or its permissions may have changed.

use strongroom_core::access::authorize::{Authorized, Operation, authorize};
use strongroom_core::failure::Failure;
use strongroom_core::keys::material;
use strongroom_core::storage::records::KeySpec;
use strongroom_core::threads::queue::QueueTurn;

use crate::key_stores::token_public_key;

/// Waits to generate a key pair of `spec`.
pub(crate) async fn to_generate<O: Operation>(
    request: &mut Authorized<'_, O>,
    spec: KeySpec,
) -> Result<Option<QueueTurn>, Failure> {
    let turn = material::turn(request.call().kms, spec).await?;
    reauthorize(request, turn)
}

/// Waits to sign or decrypt with the request's first key. A PKCS#11 token has its own queues.
pub(crate) async fn to_use_key<O: Operation>(
    request: &mut Authorized<'_, O>,
) -> Result<Option<QueueTurn>, Failure> {
    let spec = match request.key_at(0) {
        Ok(key) if token_public_key(key).is_none() => key.record.spec,
        _ => return Ok(None),
    };
    let turn = material::private_key_turn(request.call().kms, spec).await?;
    reauthorize(request, turn)
}

fn reauthorize<O: Operation>(
    request: &mut Authorized<'_, O>,
    turn: Option<QueueTurn>,
) -> Result<Option<QueueTurn>, Failure> {
    if turn.as_ref().is_some_and(QueueTurn::has_waited) {
        let (call, input) = (request.call(), request.input());
        call.begin_attempt();
        *request = authorize::<O>(call, input, &O::targets(input))?;
    }
    Ok(turn)
}

#[cfg(test)]
mod tests;
