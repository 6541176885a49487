//! Describes token keys to the service, for the inventory and the audit log. These attributes are
//! the only ones that the service learns.

use strongroom_key_protocol::application::Service;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::uses::{KeyDescription, Keys, LABEL_BYTES_MAX};
use strongroom_key_protocol::wire::{LIST_MAX, List, encode};

use crate::objects::{Object, is_key};
use crate::records::Records;

/// The limit on the bytes of a page. The last key may exceed it, by at most 9 KiB.
const PAGE_BYTES_MAX: usize = 32 << 10;

impl Records {
    /// Describes up to `limit` keys with handles above `after`.
    pub(crate) fn describe_keys(&self, after: u64, limit: u8) -> Keys {
        let objects = self.matching(Attributes::empty(), after);
        let mut remaining = objects.filter(|object| is_key(object.class())).peekable();
        let (mut keys, mut bytes) = (Vec::new(), 0);
        while keys.len() < limit.into()
            && bytes < PAGE_BYTES_MAX
            && let Some(key) = remaining.next()
        {
            let description = self.describe_key(key);
            bytes += encode(&description).len();
            keys.push(description);
        }
        Keys {
            keys: List(keys),
            has_more: remaining.peek().is_some(),
            can_admins_approve: self.can_admins_approve(),
        }
    }

    /// Returns the start of the label of a token key, or `None` if the key does not exist.
    pub(crate) fn label_of(&self, key: u64) -> Option<Vec<u8>> {
        self.object(key).map(|key| label(key))
    }

    fn describe_key(&self, key: &Object) -> KeyDescription {
        let name = |id| self.user(id).map(|user| user.name.clone());
        KeyDescription {
            handle: key.handle,
            label: label(key),
            class: key.class(),
            key_type: key.key_type(),
            owner: name(key.owner).unwrap_or_default(),
            sharers: List(key.sharers().filter_map(name).take(LIST_MAX).collect()),
            use_quorum: key.quorum(Service::KeyUsage),
            management_quorum: key.quorum(Service::KeyManagement),
            is_extractable: key.flag(cka::EXTRACTABLE),
        }
    }
}

pub(crate) fn label(key: &Object) -> Vec<u8> {
    let label = key.attributes().get(cka::LABEL).unwrap_or_default();
    label.get(..LABEL_BYTES_MAX).unwrap_or(label).to_vec()
}
