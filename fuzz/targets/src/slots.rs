//! `hsm.seal` with slots. What parses is written back byte for byte, has printable names, and opens
//! only if it is the seal that was made.

use strongroom_base::Secret;
use strongroom_key_process::keys::seal::{NoMemory, Seal};
use strongroom_key_protocol::slot::{SLOTS_MAX, is_valid_name};

/// The seal of the key process's own test with fixed bytes, and the secret of its TPM slot.
pub(crate) const GENUINE: &[u8] =
    include_bytes!("../../../crates/keys/key-process/src/engine/tests/format-3.seal");
const SECRET: [u8; 32] = [7; 32];

pub(crate) fn run(data: &[u8]) {
    let Ok(seal) = Seal::parse(data) else {
        assert!(data != GENUINE, "the genuine seal does not parse");
        return;
    };
    assert_eq!(seal.to_bytes(), data);
    let slots = seal.slots(|_| false);
    assert!((1..=SLOTS_MAX).contains(&slots.len()));
    for slot in slots {
        assert!(is_valid_name(&slot.info.name) && !slot.info.node.contains(char::is_control));
    }
    let secrets = [Secret::new(SECRET.to_vec())];
    let opened = seal.open(|_, kind| kind.is_hardware(), &secrets, &mut NoMemory);
    assert_eq!(opened.is_ok(), data == GENUINE);
}
