//! Generates the ids of clusters, HSMs and backups in the format of AWS CloudHSM.

use strongroom_base::Env;

/// The type of resource that an id names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdKind {
    /// A cluster.
    Cluster,
    /// An HSM.
    Hsm,
    /// A backup.
    Backup,
}

/// Base 32 (RFC 4648 §6), in lower case.
const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
/// 55 random bits are enough, because an account has few of these resources in a Region.
const LENGTH: usize = 11;

/// Returns a random id.
pub(crate) fn new(env: &Env, kind: IdKind) -> String {
    let kind = match kind {
        IdKind::Cluster => "cluster",
        IdKind::Hsm => "hsm",
        IdKind::Backup => "backup",
    };
    let random: [u8; LENGTH] = env.random_bytes();
    let letters = random.iter().map(|byte| {
        let letter = ALPHABET.get(usize::from(byte & 31)).copied();
        char::from(letter.unwrap_or(b'a'))
    });
    format!("{kind}-{}", letters.collect::<String>())
}
