//! The ids of clusters, HSMs and backups, as AWS CloudHSM makes them.

use strongroom_base::Env;

/// What an id is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A cluster.
    Cluster,
    /// An HSM.
    Hsm,
    /// A backup.
    Backup,
}

/// Base 32 (RFC 4648 §6), in lower case.
const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
/// 55 random bits: there are few of a kind in an account and Region.
const LENGTH: usize = 11;

/// A new id.
pub(crate) fn new(env: &Env, kind: Kind) -> String {
    let kind = match kind {
        Kind::Cluster => "cluster",
        Kind::Hsm => "hsm",
        Kind::Backup => "backup",
    };
    let drawn: [u8; LENGTH] = env.random_bytes();
    let letters = drawn.iter().map(|byte| {
        let letter = LETTERS.get(usize::from(byte & 31)).copied();
        char::from(letter.unwrap_or(b'a'))
    });
    format!("{kind}-{}", letters.collect::<String>())
}
