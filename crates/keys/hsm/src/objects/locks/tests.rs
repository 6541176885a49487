//! Keys that were stored without locks can still unwrap the keys wrapped under them.

use strongroom_key_protocol::attribute::{class, key_type};
use strongroom_key_protocol::mechanism::AES_CBC_PAD;

use super::*;
use crate::objects::{Object, template};

#[test]
fn an_unmodifiable_key_names_its_mechanisms_only_without_the_lock() {
    let (mut hidden, mut key, mut change) = <(AttributeSet, AttributeSet, AttributeSet)>::default();
    hidden.set_flag(cka::EXTRACTABLE, false);
    key.set_number(cka::CLASS, class::SECRET_KEY);
    key.set_number(cka::KEY_TYPE, key_type::AES);
    key.set_flag(cka::MODIFIABLE, false);
    key.set(cka::UNWRAP_TEMPLATE, hidden.encode());
    change.set_number(cka::ALLOWED_MECHANISMS, AES_CBC_PAD.into());
    let can_name = |key: &AttributeSet| {
        let key = Object::new(1, 1, key, Vec::new()).unwrap();
        template::changed(&key, Attributes::from_encoded(&change.encode())).is_ok()
    };
    assert!(can_name(&key));
    lock_mechanisms_if_final(&mut key);
    assert!(!can_name(&key));
}
