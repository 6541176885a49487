//! Records that an HSM has received ahead of their head. They stay sealed, and take effect together
//! once a head vouches for the result.

use std::collections::BTreeMap;

use strongroom_key_process::arena::Heap;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::control as api;

use crate::cluster::ClusterKeys;
use crate::records::{Identity, Record, Records, Root, identity, in_ordinary};

/// The differences between the stored records and the HSM's, by record id. `None` is a deletion.
#[derive(Default)]
pub(crate) struct Staged {
    edits: BTreeMap<u64, Option<Sealed>>,
    /// An upper bound of the size of the staged records.
    pub(crate) bytes: usize,
    /// The part of `bytes` that belongs to objects which stay in the arena.
    pub(crate) arena_bytes: usize,
}

/// An authentic record.
struct Sealed {
    identity: Identity,
    value: Vec<u8>,
}

impl Staged {
    /// Adds the records of `command` that differ from `records`.
    ///
    /// # Errors
    /// [`Code::TokenRefused`] if a record is not authentic.
    pub(crate) fn add(
        &mut self,
        heap: Option<&'static Heap>,
        (records, keys): (&Records, &ClusterKeys),
        command: &api::Stage<'_>,
    ) -> Result<(), Code> {
        for id in &command.deleted.0 {
            match records.identity(*id) {
                Some(_) => in_ordinary(heap, || self.edits.insert(*id, None)),
                None => self.edits.remove(id),
            };
        }
        for &api::StoredRecord { id, value } in &command.records.0 {
            let identity = identity(value).ok_or(Code::TokenRefused)?;
            // Replacing an unchanged record would look like a change to running commands.
            if records.identity(id) == Some(&identity) {
                self.edits.remove(&id);
                continue;
            }
            self.bytes = self.bytes.saturating_add(value.len());
            if let Record::Object(object) = open(keys, id, value)?
                && object.has_confidential_attributes()
            {
                self.arena_bytes = self.arena_bytes.saturating_add(object.size());
            }
            in_ordinary(heap, || {
                let value = value.to_vec();
                self.edits.insert(id, Some(Sealed { identity, value }))
            });
        }
        Ok(())
    }

    /// Returns the root that `records`, whose root is `root`, would have after [`Staged::apply`].
    pub(super) fn root(&self, root: Root, records: &Records, keys: &ClusterKeys) -> Root {
        self.edits.iter().fold(root, |mut root, (id, edit)| {
            if let Some(identity) = records.identity(*id) {
                root = root.without(&keys.heads, *id, identity);
            }
            match edit {
                Some(sealed) => root.with(&keys.heads, *id, &sealed.identity),
                None => root,
            }
        })
    }

    /// Writes the staged records to `records`. Deletions come first, to free their memory.
    pub(super) fn apply(self, records: &mut Records, keys: &ClusterKeys) -> Result<(), Code> {
        for (id, _) in self.edits.iter().filter(|(_, edit)| edit.is_none()) {
            records.remove(*id);
        }
        for (id, edit) in self.edits {
            if let Some(Sealed { identity, value }) = edit {
                records.put(open(keys, id, &value)?, identity);
            }
        }
        Ok(())
    }
}

fn open(keys: &ClusterKeys, id: u64, value: &[u8]) -> Result<Record, Code> {
    Record::open(&keys.records, id, value).map_err(|_| Code::TokenRefused)
}
