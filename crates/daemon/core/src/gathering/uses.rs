//! The last use of a KMS key, an access key or a role.

use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_aws::error::{Exception, KmsException, QueryException};
use strongroom_aws::text;

use crate::failure::{Failure, refuse_with};
use crate::nodes::Message;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyUsageRecord, Millis};
use crate::unsealed::Core;
use crate::usage::credentials::CredentialUsageRecord;
use crate::usage::last_use;

#[derive(Encode, Decode)]
struct KeyUse(#[n(0)] KeyName);

impl Message for KeyUse {
    const KIND: &'static str = "key-use";
    /// The node's last use of the key, as a list of at most one. `None` if it cannot be read.
    type Reply = Option<Vec<KeyUsageRecord>>;
}

#[derive(Encode, Decode)]
struct AccessKey(#[n(0)] String);

impl Message for AccessKey {
    const KIND: &'static str = "access-key-use";
    /// The node's last use of the access key, as a list of at most one. `None` if it cannot be
    /// read.
    type Reply = Option<Vec<CredentialUsageRecord>>;
}

pub(super) fn register(core: &Arc<Core>) {
    core.handle(|core, KeyUse(key)| async move {
        Some(Vec::from_iter(
            last_use::of(&core, &core.last_uses, &key).ok()?,
        ))
    });
    core.handle(|core, AccessKey(id)| async move {
        Some(Vec::from_iter(core.signers.uses.last(&core, &id).ok()?))
    });
}

/// Returns the last use of `key` on any node, or `None` if it was never used.
pub async fn key_use(core: &Core, key: &KeyName) -> Result<Option<KeyUsageRecord>, Failure> {
    let others = match core.nodes() {
        Some(nodes) => nodes
            .gather(&KeyUse(key.clone()))
            .await
            .map_err(|_| super::silent_node(KmsException::DependencyTimeout))?,
        None => Vec::new(),
    };
    let own = last_use::of(core, &core.last_uses, key)?;
    let last = others
        .into_iter()
        .flatten()
        .chain(own)
        .max_by_key(|used| used.time);
    check_standbys(
        core,
        last.as_ref().map(|used| used.time),
        KmsException::DependencyTimeout,
    )?;
    Ok(last)
}

/// Returns the last use of the access key `id`, unless none is recorded.
pub async fn access_key_use(
    core: &Core,
    id: &str,
) -> Result<Option<CredentialUsageRecord>, Failure> {
    let others = match core.nodes() {
        Some(nodes) => nodes
            .gather(&AccessKey(id.to_owned()))
            .await
            .map_err(|_| super::silent_node(QueryException::ServiceFailure))?,
        None => Vec::new(),
    };
    let own = core.signers.uses.last(core, id)?;
    let last = others
        .into_iter()
        .flatten()
        .chain(own)
        .max_by_key(|used| used.time);
    check_standbys(
        core,
        last.as_ref().map(|used| used.time),
        QueryException::ServiceFailure,
    )?;
    Ok(last)
}

/// Fails with `exception` if an unreachable standby may have a use that is later than `known`.
pub fn check_standbys(
    core: &Core,
    known: Option<Millis>,
    exception: impl Into<Exception>,
) -> Result<(), Failure> {
    match core.may_lack_use(known)? {
        true => Err(refuse_with(exception, text::SILENT_STANDBY)),
        false => Ok(()),
    }
}
