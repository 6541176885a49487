//! Compares a secret in two histories of the store, of which an operator must discard one.

use strongroom_core::catalog::{Compare, Loss};
use strongroom_core::storage::records::Record;
use strongroom_store::Table;

use crate::records::secrets::SecretRecord;

pub(crate) const COMPARISONS: &[(Table, Compare)] = &[
    (Table::Secrets, compare_contents),
    (Table::Secrets, compare_deletions),
];

fn compare_contents(kept: Option<&[u8]>, discarded: Option<&[u8]>) -> Loss {
    let (value, revocation) = match [kept, discarded].map(decode) {
        [None, discarded] => (discarded.map(|secret| secret.arn()), None),
        [Some(kept), None] => (None, Some(about(&kept, Loss::ABSENT))),
        [Some(kept), Some(discarded)] => {
            let lacks_value = discarded
                .versions
                .iter()
                .any(|version| !kept.versions.iter().any(|own| own.value == version.value));
            let differs = kept.policy != discarded.policy || kept.tags != discarded.tags;
            (
                lacks_value.then(|| about(&discarded, "a value")),
                differs.then(|| about(&discarded, "its policy or tags differ")),
            )
        }
    };
    Loss { value, revocation }
}

fn compare_deletions(kept: Option<&[u8]>, discarded: Option<&[u8]>) -> Loss {
    let [Some(kept), Some(discarded)] = [kept, discarded].map(decode) else {
        return Loss::default();
    };
    let (value, revocation) = match (kept.deletion, discarded.deletion) {
        (Some(_), None) => (Some(about(&discarded, Loss::PENDING_DELETION)), None),
        (None, Some(_)) => (None, Some(about(&discarded, "is not pending deletion"))),
        _ => (None, None),
    };
    Loss { value, revocation }
}

fn decode(bytes: Option<&[u8]>) -> Option<SecretRecord> {
    SecretRecord::from_bytes(bytes?).ok()
}

fn about(secret: &SecretRecord, text: &str) -> String {
    format!("{}: {text}", secret.arn())
}
