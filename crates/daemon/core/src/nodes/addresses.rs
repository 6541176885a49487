//! Finds nodes whose address has changed. Only a leader can update the roster, the stored list of
//! nodes, and there is no leader until the nodes have found each other. So a node also announces
//! its address in etcd, and in the [`Compare`](super::peers::Compare) messages that it sends to the
//! others. An address proves nothing: the keys that the roster pins still decide who is a node.

use std::sync::Arc;
use std::time::Duration;

use strongroom_store::SharedError;
use strongroom_store::replica::addresses;
use tokio::time::sleep;

use super::{Member, NodeId, Nodes};
use crate::threads::sharded::locked;

const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);
const PURPOSE: &[u8] = b"strongroom node address v1";

pub(super) async fn run(nodes: Arc<Nodes>) {
    let mut is_published = false;
    loop {
        // Failures of etcd are ignored here, because the task that renews the lease reports them.
        if nodes.was_confirmed_lately() {
            is_published = is_published || nodes.publish_address().await == Ok(true);
            let _failed = nodes.look_up_addresses().await;
        }
        sleep(LOOKUP_INTERVAL).await;
    }
}

impl Nodes {
    /// Returns `member` with the address that it last announced.
    pub(super) fn locate(&self, member: &Member) -> Member {
        let announced = locked(&self.addresses).get(&member.id).cloned();
        Member {
            address: announced.unwrap_or_else(|| member.address.clone()),
            ..member.clone()
        }
    }

    pub(super) fn note_address(&self, id: NodeId, address: String) {
        locked(&self.addresses).insert(id, address);
    }

    /// Publishes this node's address. Returns whether other nodes can now find it through etcd.
    async fn publish_address(&self) -> Result<bool, SharedError> {
        let (roster, shared) = (self.roster(), &*self.options.shared);
        let own = roster.member(self.id());
        let Some(own) = own.filter(|own| own.has_joined() && own.key == self.keys.own.public)
        else {
            return Ok(false);
        };
        let row = addresses::read(shared, own.id).await?;
        let known = match &row {
            Some(row) => self.open_address(own.id, &row.value),
            None => Some(own.address.clone()),
        };
        if known.as_ref() == Some(&self.options.address) {
            return Ok(true);
        }
        let (purpose, address) = (self.address_purpose(own.id), &self.options.address);
        let sealed = (self.replica.records()).seal_value(&purpose, address.as_bytes());
        addresses::write(shared, own.id, row.map_or(0, |it| it.revision), sealed).await
    }

    async fn look_up_addresses(&self) -> Result<(), SharedError> {
        let roster = self.roster();
        for member in roster.joined().filter(|member| member.id != self.id()) {
            // Skip a node whose messages arrive, because the address that it announces in them is
            // newer than the address in etcd.
            if self.peer(member.id).directions.is_in_contact(self.now()) {
                continue;
            }
            let row = addresses::read(&*self.options.shared, member.id).await?;
            if let Some(address) = row.and_then(|row| self.open_address(member.id, &row.value)) {
                self.note_address(member.id, address);
            }
        }
        Ok(())
    }

    /// Decrypts an address from etcd. Addresses are encrypted and authenticated, so that etcd
    /// cannot make a node connect to a host of etcd's choice.
    fn open_address(&self, id: NodeId, sealed: &[u8]) -> Option<String> {
        let records = self.replica.records();
        String::from_utf8(records.open_value(&self.address_purpose(id), sealed)?).ok()
    }

    fn address_purpose(&self, id: NodeId) -> Vec<u8> {
        [PURPOSE, &self.options.file.history, &id.to_be_bytes()].concat()
    }
}
