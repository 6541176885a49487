use strongroom_core::nodes::LinkError;
use strongroom_store::StoreError;

use super::{Answer, not_created};

/// `account create` declares the root's credentials void after a refusal.
#[test]
fn an_account_that_may_exist_is_not_reported_as_refused() {
    for answer in [
        Answer::relayed(Err(LinkError::Lost)),
        not_created(StoreError::Uncertain.into()).into(),
    ] {
        assert!(matches!(answer, Answer::Uncertain { .. }));
    }
    let not_sent = LinkError::NotSent(String::new());
    for answer in [
        Answer::relayed(Err(not_sent)),
        not_created(StoreError::Full.into()).into(),
    ] {
        assert!(matches!(answer, Answer::Refused { .. }));
    }
}
