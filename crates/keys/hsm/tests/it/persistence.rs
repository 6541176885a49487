//! Durability: changes survive a restart, and take effect only once they are stored.

use std::sync::atomic::Ordering;

use strongroom_hsm_client::Hsm;
use strongroom_key_process::arena::{Arena, Heap};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::application::{
    CopyObject, DestroyObject, Encrypt, FindObjects, SetAttributes,
};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use crate::harness::{Harness, Template, error_code, generate_aes, start};

fn encrypt(hsm: &Hsm, key: u64) -> Vec<u8> {
    let command = Encrypt {
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key,
        data: &[0; 16],
    };
    hsm.call(&command).unwrap().data.expose().clone()
}

fn count(hsm: &Hsm) -> usize {
    let template = Attributes::empty();
    let found = hsm.call(&FindObjects { template, after: 0 });
    found.unwrap().objects.0.len()
}

#[test]
fn keys_are_the_same_after_a_restart() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let before = encrypt(&alice, key);
    let disk = harness.disk.lock().unwrap().clone();
    let again = start(disk).unwrap();
    assert_eq!(encrypt(&again.application("alice"), key), before);
}

#[test]
fn a_full_hsm_starts_and_its_objects_cannot_grow() {
    static FULL: Heap = Heap::new();
    let ordinary = Arena::ordinary(32 << 20).unwrap();
    FULL.add_ordinary(ordinary).unwrap();
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let object = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let before = encrypt(&alice, object);
    let mut disk = harness.disk.lock().unwrap().clone();
    disk.heap = Some(&FULL);
    let again = start(disk).unwrap();
    let alice = again.application("alice");
    assert_eq!(encrypt(&alice, object), before);

    let set_label = |length: usize| {
        let mut set = AttributeSet::default();
        set.set(cka::LABEL, vec![b'a'; length]);
        let encoded = set.encode();
        let template = Attributes::from_encoded(&encoded);
        alice.call(&SetAttributes { object, template }).map(drop)
    };
    assert_eq!(error_code(set_label(1000)), ErrorCode::DeviceMemory);
    assert_eq!(set_label(0), Ok(()));
    let template = Attributes::empty();
    let copied = alice.call(&CopyObject { object, template }).map(drop);
    assert_eq!(error_code(copied), ErrorCode::DeviceMemory);
    assert_eq!(alice.call(&DestroyObject { object }), Ok(()));
}

#[test]
fn a_failed_commit_has_no_effect() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let object = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    harness.is_writable.store(false, Ordering::Relaxed);
    let destroyed = alice.call(&DestroyObject { object });
    assert_eq!(error_code(destroyed), ErrorCode::DeviceError);
    assert_eq!(count(&alice), 1);
    harness.is_writable.store(true, Ordering::Relaxed);
    assert_eq!(alice.call(&DestroyObject { object }), Ok(()));
    assert_eq!(count(&alice), 0);
}

#[test]
fn rolled_back_or_missing_records_are_detected() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let first = harness.disk.lock().unwrap().clone();
    generate_aes(&alice, Template::new().flag(cka::TOKEN, true));
    let second = harness.disk.lock().unwrap().clone();
    let refused = Some(Code::AnchorRefused.number());

    let mut omitted = second.clone();
    omitted.records.pop_first();
    assert_eq!(start(omitted).err(), refused);
    let mut rolled_back = second.clone();
    rolled_back.records.clone_from(&first.records);
    assert_eq!(start(rolled_back).err(), refused);
    let mut without_head = second.clone();
    without_head.head.clear();
    assert_eq!(start(without_head).err(), refused);
    let mut swapped = second;
    let one = swapped.records.pop_first().unwrap();
    let two = swapped.records.pop_first().unwrap();
    swapped.records.insert(one.0, two.1);
    swapped.records.insert(two.0, one.1);
    assert_eq!(start(swapped).err(), Some(Code::TokenRefused.number()));
}

#[test]
fn concurrent_changes_all_persist() {
    let harness = Harness::with_users();
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let alice = harness.application("alice");
                for _ in 0..10 {
                    generate_aes(&alice, Template::new().flag(cka::TOKEN, true));
                }
            });
        }
    });
    assert_eq!(count(&harness.application("alice")), 80);
    let disk = harness.disk.lock().unwrap().clone();
    assert_eq!(count(&start(disk).unwrap().application("alice")), 80);
}
