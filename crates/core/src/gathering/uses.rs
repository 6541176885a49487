//! The last use of a KMS key or an access key on any node.

use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_aws::error::{KmsException, QueryException};

use crate::failure::Failure;
use crate::identity::accounts::AccessKeyUse;
use crate::kms::Kms;
use crate::nodes::Message;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyUsageRecord, Millis};
use crate::usage::last_use;

#[derive(Encode, Decode)]
struct KeyUse(#[n(0)] KeyName);

impl Message for KeyUse {
    const KIND: &'static str = "key-use";
    /// At most one use.
    type Reply = Option<Vec<KeyUsageRecord>>;
}

#[derive(Encode, Decode)]
struct AccessKey(#[n(0)] String);

impl Message for AccessKey {
    const KIND: &'static str = "access-key-use";
    /// At most one use: its time, service and Region.
    type Reply = Option<Vec<(Millis, String, String)>>;
}

pub(super) fn register(kms: &Arc<Kms>) {
    kms.handle(|kms, KeyUse(key)| async move {
        Some(Vec::from_iter(
            last_use::of(&kms, &kms.last_uses, &key).ok()?,
        ))
    });
    kms.handle(|kms, AccessKey(id)| async move {
        let used = kms.signers.last_use(&id);
        let used = used.map(|it| (it.time.into(), it.service.clone(), it.region.to_string()));
        Some(Vec::from_iter(used))
    });
}

/// Returns the last use of `key`, unless it never was used.
pub async fn key_use(kms: &Kms, key: &KeyName) -> Result<Option<KeyUsageRecord>, Failure> {
    let others = match kms.nodes() {
        Some(nodes) => nodes
            .gather(&KeyUse(key.clone()))
            .await
            .map_err(|_| super::silent_node(KmsException::DependencyTimeout))?,
        None => Vec::new(),
    };
    let own = last_use::of(kms, &kms.last_uses, key)?;
    let all = others.into_iter().flatten().chain(own);
    Ok(all.max_by_key(|used| used.time))
}

/// Returns the last use of the access key `id` since the nodes started.
pub async fn access_key_use(kms: &Kms, id: &str) -> Result<Option<Arc<AccessKeyUse>>, Failure> {
    let others = match kms.nodes() {
        Some(nodes) => nodes
            .gather(&AccessKey(id.to_owned()))
            .await
            .map_err(|_| super::silent_node(QueryException::ServiceFailure))?,
        None => Vec::new(),
    };
    let others = others.into_iter().flatten();
    let others = others.filter_map(|(time, service, region)| {
        Some(Arc::new(AccessKeyUse {
            time: time.into(),
            service,
            region: region.parse().ok()?,
        }))
    });
    let all = others.chain(kms.signers.last_use(id));
    Ok(all.max_by_key(|used| used.time))
}
