//! Waits for a call's *turn*, and authorizes the call again after a wait. Accounts take turns at
//! slow work, so that none can starve the others (docs/design/fairness.md). While a call waits for
//! the key process, a custom key store or other nodes, its key or its permissions may change.

use strongroom_core::access::authorize::{Authorized, Operation, authorize};
use strongroom_core::failure::Failure;
use strongroom_core::keys::material;
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeySpec;

use crate::cipher::require_usable;
use crate::key_stores::token_public_key;

/// Waits for the turn to generate a key pair of `spec`, and authorizes the call again if it had to
/// wait.
pub(crate) async fn to_generate<O: Operation>(
    request: &mut Authorized<'_, O>,
    spec: KeySpec,
) -> Result<(), Failure> {
    if material::turn(request.call().core, spec).await? {
        reauthorize(request)?;
    }
    Ok(())
}

/// Waits for the turn to sign or decrypt with the request's first key. A key in a PKCS#11 token
/// does not wait here, because the token has its own queues.
pub(crate) async fn to_use_key<O: Operation>(
    request: &mut Authorized<'_, O>,
) -> Result<(), Failure> {
    let spec = match request.key_at(0) {
        Ok(key) if token_public_key(key).is_none() => key.record.spec,
        _ => return Ok(()),
    };
    if material::private_key_turn(request.call().core, spec).await? {
        reauthorize(request)?;
    }
    Ok(())
}

/// Fails if the call has used a custom key store and would now be refused. Call it after the store
/// has replied, because most of the wait can be inside the store.
pub(crate) fn confirm<O: Operation>(request: &Authorized<'_, O>) -> Result<(), Failure> {
    if request.keys().all(|key| key.record.key_store.is_none()) {
        return Ok(());
    }
    require_still_allowed(request)
}

/// As [`confirm`], for a call that returns a ciphertext, signature or MAC under `key`. After a
/// rotation, it first waits until every node has the new material, because a node that lacks the
/// material would reject the output.
pub(crate) async fn confirm_output<O: Operation>(
    request: &Authorized<'_, O>,
    key: &Key,
) -> Result<(), Failure> {
    let core = request.core();
    let current = key.record.used_materials().next_back();
    let rotation = current.and_then(|material| material.rotated);
    if !rotation.is_some_and(|mark| core.may_nodes_lack(&key.propagation, mark.date.into())) {
        return confirm(request);
    }
    core.records.propagate(&key.propagation).await;
    // The wait can outlast this node's lease. Without a lease, the node's copy of the store may
    // lack a revocation.
    if !core.is_current() {
        return Err(Restriction::Cluster.into());
    }
    require_still_allowed(request)
}

fn require_still_allowed<O: Operation>(request: &Authorized<'_, O>) -> Result<(), Failure> {
    let (call, input) = (request.call(), request.input());
    let current = authorize::<O>(call, input, &O::targets(input))?;
    for (used, key) in request.keys().zip(current.keys()) {
        // The alias that the call used may now point to another key.
        if used.name != key.name {
            return Err(Failure::Conflict);
        }
        require_usable(call.core, key)?;
    }
    Ok(())
}

fn reauthorize<O: Operation>(request: &mut Authorized<'_, O>) -> Result<(), Failure> {
    let (call, input) = (request.call(), request.input());
    call.begin_attempt();
    *request = authorize::<O>(call, input, &O::targets(input))?;
    Ok(())
}

#[cfg(test)]
mod tests;
