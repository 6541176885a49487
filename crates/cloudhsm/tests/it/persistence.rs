//! What lasts, and what does not take effect before it does.

use std::sync::atomic::Ordering;

use strongroom_hsm_api::Code;
use strongroom_hsm_api::application::{DestroyObject, Encrypt, FindObjects};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{self as ckm, Parameter};
use strongroom_hsm_client::Hsm;

use crate::harness::{Bench, Template, make_aes, refusal, start};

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
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let before = encrypt(&alice, key);
    let disk = bench.disk.lock().unwrap().clone();
    let again = start(disk).unwrap();
    assert_eq!(encrypt(&again.application("alice"), key), before);
}

#[test]
fn nothing_happened_that_could_not_be_stored() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let object = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    bench.is_writable.store(false, Ordering::Relaxed);
    let ended = alice.call(&DestroyObject { object });
    assert_eq!(refusal(ended), ErrorCode::DeviceError);
    assert_eq!(count(&alice), 1);
    bench.is_writable.store(true, Ordering::Relaxed);
    assert_eq!(alice.call(&DestroyObject { object }), Ok(()));
    assert_eq!(count(&alice), 0);
}

#[test]
fn records_that_were_put_back_or_left_out_are_noticed() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let first = bench.disk.lock().unwrap().clone();
    make_aes(&alice, Template::new().flag(cka::TOKEN, true));
    let second = bench.disk.lock().unwrap().clone();
    let refused = Some(Code::AnchorRefused.number());

    let mut left_out = second.clone();
    left_out.records.pop_first();
    assert_eq!(start(left_out).err(), refused);
    let mut put_back = second.clone();
    put_back.records.clone_from(&first.records);
    assert_eq!(start(put_back).err(), refused);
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
fn many_changes_at_once_are_all_there() {
    let bench = Bench::with_users();
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let alice = bench.application("alice");
                for _ in 0..10 {
                    make_aes(&alice, Template::new().flag(cka::TOKEN, true));
                }
            });
        }
    });
    assert_eq!(count(&bench.application("alice")), 80);
    let disk = bench.disk.lock().unwrap().clone();
    assert_eq!(count(&start(disk).unwrap().application("alice")), 80);
}
