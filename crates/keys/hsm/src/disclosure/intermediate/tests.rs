//! Keys that were stored without locks can still decrypt the data that depends on them.

use strongroom_key_protocol::application::Role;

use super::*;

const OWNER: u32 = 7;

/// An unmodifiable RSA key that only unwraps, with OAEP and with RSA and AES.
fn stored_key() -> AttributeSet {
    let (mut hidden, mut key) = <(AttributeSet, AttributeSet)>::default();
    hidden.set_flag(cka::EXTRACTABLE, false);
    key.set_flag(cka::MODIFIABLE, false);
    key.set(cka::UNWRAP_TEMPLATE, hidden.encode());
    let mechanisms = [ckm::RSA_PKCS_OAEP, ckm::RSA_AES_KEY_WRAP];
    let mechanisms = mechanisms.map(|number| u64::from(number).to_be_bytes());
    key.set(cka::ALLOWED_MECHANISMS, mechanisms.concat());
    key
}

fn is_restricted(user: u32, key: &AttributeSet) -> bool {
    let caller = Caller::User {
        id: user,
        role: Role::CryptoUser,
    };
    let key = Object::new(1, OWNER, key, Vec::new()).unwrap();
    let mut unwrapped = AttributeSet::default();
    unwrapped.set_number(cka::VALUE_LEN, 32);
    let oaep = ckm::find(ckm::RSA_PKCS_OAEP).unwrap();
    restrict_unwrapped(caller, &mut unwrapped, &key, oaep).unwrap();
    unwrapped.flag(POSSIBLE_TRANSPORT_KEY)
}

#[test]
fn only_the_owner_of_an_unlocked_key_unwraps_without_restriction() {
    let mut key = stored_key();
    assert!(!is_restricted(OWNER, &key));
    assert!(is_restricted(OWNER + 1, &key));
    key.set_number(cka::LOCKED_ATTRIBUTES, cka::ALLOWED_MECHANISMS.into());
    assert!(is_restricted(OWNER, &key));
}
