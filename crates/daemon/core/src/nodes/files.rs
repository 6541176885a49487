//! The files that make a data folder a node, and the invitation that creates a new node. A *link
//! key* authenticates a node to the other nodes. Private link keys appear in these files only
//! *sealed*: encrypted under the store's key.

use std::io;
use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strongroom_base::{Env, Secret};
use strongroom_store::replica::{HistoryId, NodeId};
use strongroom_store::{Folder, SealedStore, read_file, remove_file, replace_file};

use super::link::{LinkKey, LinkKeys};

/// The file that says which cluster a data folder belongs to.
pub const NODE_FILE: &str = "node.json";
/// The node's sealed link key.
const KEY_FILE: &str = "node.key";
/// The file that holds the node's [`Standing`]. It does not exist for an ordinary member.
const STANDING_FILE: &str = "node.standing";
/// Holds the longest lease that another node may have, in milliseconds.
const LEASE_FILE: &str = "node.lease";
/// The number of the node that creates a cluster.
pub const FIRST_NODE: NodeId = 1;

const FORMAT: u32 = 1;
const FILE_BYTES_MAX: u64 = 256 * 1024;
const KEY_PURPOSE: &[u8] = b"strongroom link key v1";

/// The content of [`NODE_FILE`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeFile {
    format: u32,
    /// The address of the shared store, as operators write it.
    pub store: String,
    /// The ID of the cluster's series of commits, which the shared store must hold.
    #[serde(with = "hexadecimal")]
    pub history: HistoryId,
    /// The node's number.
    pub id: NodeId,
    /// The sealed link key with which an invited node first connects.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "hexadecimal")]
    invitation_key: Vec<u8>,
}

/// The data that a new node needs to join. It is as sensitive as `hsm.seal`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invitation {
    /// The new node's file.
    pub node: NodeFile,
    /// The content of `hsm.seal`.
    #[serde(with = "hexadecimal")]
    pub seal: Vec<u8>,
    /// When it expires, in milliseconds since the epoch.
    pub expires: i64,
    /// The unseal secret, encrypted under a key of another KMS, if the inviting node has it in that
    /// form.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "hexadecimal")]
    pub encrypted_secret: Vec<u8>,
}

/// The node's last known membership status. The unsealed server saves it in a file, for commands
/// that have no key to read the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It is an ordinary member.
    Member,
    /// It was invited and has never served, so the other nodes may not know of it.
    Joining,
    /// The commits in etcd do not continue this node's copy of the store, as after etcd was
    /// restored from a snapshot.
    Stranded,
    /// It was removed from the cluster.
    Removed,
}

impl Standing {
    /// Reads the standing of the data folder `folder`.
    pub fn read(folder: &Path) -> io::Result<Self> {
        Ok(
            match read_file(&folder.join(STANDING_FILE), FILE_BYTES_MAX)?.as_deref() {
                None => Self::Member,
                Some(b"joining\n") => Self::Joining,
                Some(b"stranded\n") => Self::Stranded,
                Some(_) => Self::Removed,
            },
        )
    }

    pub fn write(self, folder: &Path) -> io::Result<()> {
        match self {
            Self::Member => remove_file(folder, STANDING_FILE),
            Self::Joining => replace_file(folder, STANDING_FILE, b"joining\n"),
            Self::Stranded => replace_file(folder, STANDING_FILE, b"stranded\n"),
            Self::Removed => replace_file(folder, STANDING_FILE, b"removed\n"),
        }
    }
}

impl NodeFile {
    /// Returns the file of the first node of a new history in `store`.
    pub fn first(env: &Env, store: String) -> Self {
        Self {
            format: FORMAT,
            store,
            history: env.random_bytes(),
            id: FIRST_NODE,
            invitation_key: Vec::new(),
        }
    }

    /// Returns the file of the invited node `id`, which first connects with the key of `seed`.
    pub(super) fn invited(&self, id: NodeId, records: &SealedStore, seed: &[u8; 32]) -> Self {
        let mut file = Self { id, ..self.clone() };
        file.invitation_key = records.seal_value(&file.key_purpose(), seed);
        file
    }

    /// Reads the file of the data folder `folder`. Returns `None` for a single server.
    pub fn read(folder: &Path) -> io::Result<Option<Self>> {
        let Some(bytes) = read_file(&folder.join(NODE_FILE), FILE_BYTES_MAX)? else {
            return Ok(None);
        };
        let file = parse(&bytes, |file: &Self| file.format).ok_or_else(|| {
            let path = folder.join(NODE_FILE);
            invalid(format!(
                "{} is damaged, or from a newer version; upgrade, or remove this node and join it again",
                path.display()
            ))
        })?;
        Ok(Some(file))
    }

    /// Writes the files that make the data folder `folder` this node.
    pub fn write(&self, folder: &Path) -> io::Result<()> {
        remove_file(folder, KEY_FILE)?;
        replace_file(folder, NODE_FILE, &serde_json::to_vec_pretty(self)?)?;
        match self.is_invited() {
            true => Standing::Joining.write(folder),
            false => Standing::Member.write(folder),
        }
    }

    /// Removes the node's files, so that the data folder `folder` is a single server again.
    pub fn remove(folder: &Path) -> io::Result<()> {
        remove_file(folder, NODE_FILE)?;
        remove_file(folder, KEY_FILE)?;
        Standing::Member.write(folder)?;
        write_other_lease(folder, Duration::ZERO)
    }

    /// Returns whether the node was invited, and so begins with an empty store.
    pub fn is_invited(&self) -> bool {
        !self.invitation_key.is_empty()
    }

    fn key_purpose(&self) -> Vec<u8> {
        [KEY_PURPOSE, &self.history, &self.id.to_be_bytes()].concat()
    }
}

impl Invitation {
    /// Reads the invitation at `path`.
    pub fn read(path: &Path) -> io::Result<Self> {
        let fault = |cause: &dyn std::fmt::Display| {
            let remedy = "create one with `strongroom node invite`, and copy it unchanged";
            invalid(format!("{}: {cause}; {remedy}", path.display()))
        };
        let bytes = read_file(path, FILE_BYTES_MAX).map_err(|error| fault(&error))?;
        let bytes = bytes.ok_or_else(|| fault(&"there is no such file"))?;
        let invitation = parse(&bytes, |it: &Self| it.node.format);
        let invitation = invitation.filter(|it| it.node.is_invited());
        invitation.ok_or_else(|| fault(&"this is not an invitation that this version can read"))
    }
}

/// Returns the longest lease duration of the other nodes, as saved in the data folder `folder`.
/// Those nodes may go on serving for that long after this node has left their cluster.
pub fn read_other_lease(folder: &Path) -> io::Result<Duration> {
    let Some(bytes) = read_file(&folder.join(LEASE_FILE), FILE_BYTES_MAX)? else {
        return Ok(Duration::ZERO);
    };
    let millis = String::from_utf8_lossy(&bytes).trim().parse::<u32>();
    let millis = millis.map_err(|_| {
        invalid(format!(
            "{LEASE_FILE} is damaged; make sure that no other node runs, and delete it"
        ))
    })?;
    Ok(Duration::from_millis(millis.into()))
}

/// Saves `lease` for [`read_other_lease`].
pub fn write_other_lease(folder: &Path, lease: Duration) -> io::Result<()> {
    if lease.is_zero() {
        return remove_file(folder, LEASE_FILE);
    }
    let text = format!("{}\n", lease.as_millis());
    replace_file(folder, LEASE_FILE, text.as_bytes())
}

/// Returns the node's link keys. The node's own key is created on first use.
pub(super) fn link_keys(
    env: &Env,
    folder: &Folder,
    file: &NodeFile,
    records: &SealedStore,
) -> io::Result<LinkKeys> {
    let purpose = file.key_purpose();
    let open = |sealed: &[u8]| {
        let seed = records.open_value(&purpose, sealed).map(Secret::new);
        let seed = seed.and_then(|seed| Secret::<[u8; 32]>::from_slice(seed.expose()));
        LinkKey::from_seed(&seed.ok_or_else(|| {
            invalid(format!(
                "{KEY_FILE} or {NODE_FILE} is damaged, or from another data folder; remove this node and join it again"
            ))
        })?)
    };
    let invitation = file.is_invited().then(|| open(&file.invitation_key));
    let invitation = invitation.transpose()?;
    let sealed = match folder.read_file(KEY_FILE, FILE_BYTES_MAX)? {
        Some(sealed) => sealed,
        None => {
            let sealed = records.seal_value(&purpose, new_seed(env).expose());
            folder.replace_file(KEY_FILE, &sealed)?;
            sealed
        }
    };
    let own = open(&sealed)?;
    Ok(LinkKeys { own, invitation })
}

pub(super) fn new_seed(env: &Env) -> Secret<[u8; 32]> {
    let mut seed = Secret::<[u8; 32]>::zeroed();
    env.random.fill(seed.expose_mut());
    seed
}

fn parse<T: DeserializeOwned>(bytes: &[u8], format: impl Fn(&T) -> u32) -> Option<T> {
    let parsed = serde_json::from_slice(bytes).ok();
    parsed.filter(|parsed| format(parsed) == FORMAT)
}

fn invalid(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// Bytes as hexadecimal text.
mod hexadecimal {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use strongroom_base::hex;

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(&hex::encode(bytes))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>, T: TryFrom<Vec<u8>>>(
        input: D,
    ) -> Result<T, D::Error> {
        let bytes = hex::decode(&String::deserialize(input)?);
        let bytes = bytes.and_then(|bytes| bytes.try_into().ok());
        bytes.ok_or_else(|| D::Error::custom("not hexadecimal, or of the wrong length"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_file_has_fixed_bytes_and_a_version() {
        let history = "0a".repeat(16);
        let text = |format| {
            format!(
                r#"{{"format":{format},"store":"etcd://h:1/p","history":"{history}","id":2,"invitation_key":"ff"}}"#
            )
        };
        let read = |format| parse(text(format).as_bytes(), |file: &NodeFile| file.format);
        let file = read(1).unwrap();
        assert!(file.is_invited() && file.history == [10; 16]);
        assert_eq!(serde_json::to_string(&file).unwrap(), text(1));
        assert_eq!(read(2), None);
    }
}
