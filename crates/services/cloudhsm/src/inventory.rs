//! The token keys of a cluster with their last uses, and the periods that the record of use covers.
//! Callers authorize the reader first. An HSM describes its keys without key material.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::hsm_label_text;
use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{MemberState, Message};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::attribute::{class, key_type};
use strongroom_key_protocol::control::DescribeKeys;
use strongroom_key_protocol::uses::{KeyDescription, Keys};
use strongroom_key_protocol::wire::{decode, encode};
use tokio::time::timeout;

pub use crate::coverage::{Coverage, of as coverage};
use crate::records::HsmClusterRecord;
use crate::registry::{HsmRegistry, RunState};
use crate::{last_uses, placement};

/// How long an HSM may take to describe a page of keys, before the next one is asked.
const HSM_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for another node, which may have to ask more than one HSM.
const NODE_TIMEOUT: Duration = Duration::from_secs(11);

/// Some token keys of a cluster, in the order of their handles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPage {
    /// At most `limit` keys. A page can have fewer although more follow.
    pub keys: Vec<Key>,
    /// The `after` of the next page, or `None` on the last one.
    pub next: Option<u64>,
    /// Whether two admins have signing keys. Until then, one admin can override the quorum of a key.
    pub can_admins_approve: bool,
}

/// A token key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    /// The handle, which audit records have in decimal as `object`.
    pub handle: u64,
    /// The label, as in audit records: shortened, and with unprintable bytes escaped.
    pub label: String,
    /// `secret-key`, `private-key` or `public-key`.
    pub class: &'static str,
    /// The key type as `strongroom cloudhsm` names it, such as `aes`, `rsa` or `ec`.
    pub key_type: String,
    /// The name of the owner, or empty if that user was deleted.
    pub owner: String,
    /// The names of the users that the key is shared with.
    pub sharers: Vec<String>,
    /// The number of approvals that a use needs, or 0.
    pub use_quorum: u8,
    /// The number of approvals that a change, export or deletion needs, or 0.
    pub management_quorum: u8,
    /// `CKA_EXTRACTABLE`.
    pub is_extractable: bool,
    /// The last allowed use. `None` means unused only within the cluster's [`coverage`].
    pub last_use: Option<LastUse>,
}

/// The last allowed use of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastUse {
    pub time: UnixMillis,
    /// The name of the HSM user, or empty without a login.
    pub user: String,
    /// The `use` of the audit record, such as `sign`.
    pub kind: String,
}

/// The reason why the keys of a cluster cannot be listed.
#[derive(Debug, thiserror::Error)]
pub enum InventoryError {
    #[error("no HSM of the cluster is serving")]
    NoServingHsm,
    #[error("{0}")]
    Storage(Failure),
}

/// Asks a node for a page of keys from one of its HSMs.
#[derive(Encode, Decode)]
struct DescribeHsmKeys {
    #[n(0)]
    cluster: String,
    #[n(1)]
    after: u64,
    #[n(2)]
    limit: u8,
}

impl Message for DescribeHsmKeys {
    const KIND: &'static str = "hsm.describe-keys";
    /// The encoded [`Keys`], or `None` if no HSM of the node serves.
    type Reply = Option<ByteVec>;
}

/// Returns up to `limit` token keys with handles above `after`, from a serving HSM of any node.
pub async fn keys(
    core: &Core,
    cluster: &HsmClusterRecord,
    after: Option<u64>,
    limit: usize,
) -> Result<KeyPage, InventoryError> {
    let request = DescribeHsmKeys {
        cluster: cluster.id.clone(),
        after: after.unwrap_or(0),
        limit: u8::try_from(limit).unwrap_or(u8::MAX),
    };
    let page = match ask_local_hsms(core, &request).await {
        Some(page) => Some(page),
        None => ask_other_nodes(core, cluster, &request).await,
    };
    let page = page.ok_or(InventoryError::NoServingHsm)?;
    let last = page.keys.0.last().map_or(request.after, |key| key.handle);
    let keys = page
        .keys
        .0
        .into_iter()
        .map(|key| with_last_use(core, cluster, key));
    Ok(KeyPage {
        keys: keys
            .collect::<Result<_, _>>()
            .map_err(InventoryError::Storage)?,
        next: page.has_more.then_some(last),
        can_admins_approve: page.can_admins_approve,
    })
}

/// Answers the other nodes' requests for keys.
pub(crate) fn serve(core: &Arc<Core>) {
    core.handle(|core, request: DescribeHsmKeys| async move {
        let page = ask_local_hsms(&core, &request).await?;
        Some(ByteVec::from(encode(&page)))
    });
}

async fn ask_local_hsms(core: &Core, request: &DescribeHsmKeys) -> Option<Keys> {
    // The HSMs of a node without a lease may lack changes.
    if !core.is_current() {
        return None;
    }
    let (after, limit) = (request.after, request.limit);
    for (hsm, entry) in HsmRegistry::of(core).all() {
        if entry.cluster == request.cluster
            && matches!(entry.state, RunState::Serving)
            && let Some(control) = entry.client
        {
            match timeout(HSM_TIMEOUT, control.call(&DescribeKeys { after, limit })).await {
                Ok(Ok(page)) => return Some(page),
                Ok(Err(error)) => tracing::warn!(hsm, ?error, "an HSM cannot describe its keys"),
                Err(_) => tracing::warn!(hsm, "an HSM did not describe its keys in time"),
            }
        }
    }
    None
}

async fn ask_other_nodes(
    core: &Core,
    cluster: &HsmClusterRecord,
    request: &DescribeHsmKeys,
) -> Option<Keys> {
    let nodes = core.nodes()?;
    let hosts: BTreeSet<_> = cluster
        .hsms
        .iter()
        .filter_map(|hsm| placement::node_of(nodes, hsm))
        .filter(|node| node.state == MemberState::Present && node.id != nodes.id())
        .map(|node| node.id)
        .collect();
    for node in hosts {
        if let Ok(Some(bytes)) = nodes.ask(node, request, NODE_TIMEOUT).await
            && let Ok(page) = decode::<Keys>(&bytes)
        {
            return Some(page);
        }
    }
    None
}

fn with_last_use(
    core: &Core,
    cluster: &HsmClusterRecord,
    key: KeyDescription,
) -> Result<Key, Failure> {
    let last_use = last_uses::of(core, &(cluster.storage_id, key.handle))?;
    let key_type = match key.key_type {
        key_type::AES => "aes",
        key_type::RSA => "rsa",
        key_type::EC | key_type::EC_EDWARDS | key_type::EC_MONTGOMERY => "ec",
        key_type::ML_DSA => "ml-dsa",
        key_type::ML_KEM => "ml-kem",
        _ => "generic-secret",
    };
    Ok(Key {
        handle: key.handle,
        label: hsm_label_text(&key.label),
        class: match key.class {
            class::PUBLIC_KEY => "public-key",
            class::PRIVATE_KEY => "private-key",
            _ => "secret-key",
        },
        key_type: key_type.to_owned(),
        owner: key.owner,
        sharers: key.sharers.0,
        use_quorum: key.use_quorum,
        management_quorum: key.management_quorum,
        is_extractable: key.is_extractable,
        last_use: last_use.map(|used| LastUse {
            time: used.time.into(),
            user: used.user,
            kind: used.kind,
        }),
    })
}
