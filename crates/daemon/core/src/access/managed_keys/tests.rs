//! Tests of the leader's replies.

use super::{JOURNAL_REFUSED, refusal_reply};
use crate::restriction::{Activity, Restriction};

#[test]
fn only_the_journal_is_reported_as_the_journal() {
    for &restriction in Activity::AddMaterial.forbidden_by() {
        let expected = (restriction == Restriction::JournalRequired).then_some(JOURNAL_REFUSED);
        let reply = refusal_reply(&restriction.into());
        assert_eq!(reply, expected, "{restriction:?}");
    }
}
