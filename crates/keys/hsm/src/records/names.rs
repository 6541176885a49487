//! Reserves the label and ID of a key with a quorum.
//!
//! INVARIANT: no commit lets a user of such a key find, by its label or ID, another token key that
//! an application could take for it or for its public key.

use strongroom_key_protocol::attribute::{self as cka, class};

use super::Records;
use crate::objects::Object;

impl Records {
    /// Whether writing `key` would break the invariant. An ambiguity that already exists, as it may
    /// in a cluster of an older version, blocks no change.
    pub(crate) fn adds_ambiguity(&self, key: &Object) -> bool {
        let before = self.object(key.handle);
        // Any number of ordinary keys may have one name, so they are not compared with each other.
        let index = match key.is_quorum_key() {
            true => &self.index,
            false => &self.quorum_index,
        };
        [cka::LABEL, cka::ID].into_iter().any(|number| {
            let Some(name @ [_, ..]) = key.attributes().get(number) else {
                return false;
            };
            let handles = index.candidates_with(number, name).into_iter().flatten();
            let mut others = handles
                .filter(|handle| **handle != key.handle)
                .filter_map(|handle| self.object(*handle));
            others.any(|other| {
                let owners = [key.owner, other.owner];
                let mut users = key.sharers().chain(other.sharers()).chain(owners);
                users.any(|user| {
                    is_ambiguous(user, number, key, other)
                        && before.is_none_or(|before| !is_ambiguous(user, number, before, other))
                })
            })
        })
    }
}

/// Whether a search of `user` by the attribute `number` could confuse the two objects.
fn is_ambiguous(user: u32, number: u32, one: &Object, other: &Object) -> bool {
    one.attributes().get(number) == other.attributes().get(number)
        && (passes_for(user, one, other) || passes_for(user, other, one))
}

/// Whether `guarded` is a key of `user` with a quorum, for which that user could take `other`.
fn passes_for(user: u32, other: &Object, guarded: &Object) -> bool {
    let is_rival = match other.class() {
        class::PRIVATE_KEY | class::SECRET_KEY => true,
        // The HSM computes this attribute from the key itself, so no template can forge it. A secret
        // key has none, so every public key is its rival.
        class::PUBLIC_KEY => {
            let own = guarded.attributes().get(cka::PUBLIC_KEY_INFO);
            other.attributes().get(cka::PUBLIC_KEY_INFO) != own
        }
        _ => false,
    };
    is_rival
        && guarded.is_quorum_key()
        && guarded.is_used_by(user)
        && (other.is_used_by(user) || !other.flag(cka::PRIVATE))
}
