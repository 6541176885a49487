//! Compares a parameter in two histories of the store, of which an operator must discard one.

use strongroom_core::catalog::Loss;
use strongroom_core::storage::records::Record;

use crate::records::ParameterRecord;

pub(crate) fn compare(kept: Option<&[u8]>, discarded: Option<&[u8]>) -> Loss {
    let about = |parameter: &ParameterRecord, text| format!("{}: {text}", parameter.name.arn());
    let (value, revocation) =
        match [kept, discarded].map(|bytes| ParameterRecord::from_bytes(bytes?).ok()) {
            [None, discarded] => (discarded.map(|parameter| parameter.name.arn()), None),
            [Some(kept), None] => (None, Some(about(&kept, Loss::ABSENT))),
            [Some(kept), Some(discarded)] => {
                let lacks_value = discarded
                    .marks
                    .last()
                    .is_some_and(|mark| !kept.marks.contains(mark));
                let differs = kept.tags != discarded.tags || kept.labels != discarded.labels;
                (
                    lacks_value.then(|| about(&kept, "a value")),
                    differs.then(|| about(&kept, "its tags or labels differ")),
                )
            }
        };
    Loss { value, revocation }
}
