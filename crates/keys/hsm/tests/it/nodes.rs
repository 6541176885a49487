//! An HSM whose cluster spans nodes: its lease, catching up, and replies that wait for a release.

use std::sync::mpsc::{TryRecvError, channel};

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::application::{DeleteUser, DestroyObject, FindObjects, Role};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::control::{CatchUp, Lease, Release, Stage, StoredRecord};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{List, decode};

use crate::harness::{Disk, Harness, PASSWORD, Template, error_code, generate_aes, start};

fn handles(hsm: &Hsm) -> Result<Vec<u64>, ClientError> {
    let template = Attributes::empty();
    let found = hsm.call(&FindObjects { template, after: 0 })?;
    Ok(found.objects.0.iter().map(|object| object.handle).collect())
}

fn new_key(hsm: &Hsm) -> u64 {
    generate_aes(hsm, Template::new().flag(cka::TOKEN, true)).handle
}

fn snapshot(harness: &Harness) -> Disk {
    harness.disk.lock().unwrap().clone()
}

/// Stages the state of the records `ids` on `disk`.
fn stage(harness: &Harness, disk: &Disk, ids: impl IntoIterator<Item = u64>) -> Result<(), Code> {
    for id in ids {
        let record = disk
            .records
            .get(&id)
            .map(|value| StoredRecord { id, value });
        let command = Stage {
            deleted: List(Vec::from_iter(record.is_none().then_some(id))),
            records: List(Vec::from_iter(record)),
        };
        harness.send_control(&command).map_err(code)?;
    }
    Ok(())
}

fn catch_up(harness: &Harness, disk: &Disk) -> Result<(), Code> {
    let head = &disk.head;
    harness.send_control(&CatchUp { head }).map_err(code)
}

fn code(status: u16) -> Code {
    decode(&status.to_be_bytes()).unwrap()
}

fn all_ids(disks: [&Disk; 2]) -> Vec<u64> {
    let ids = disks.iter().flat_map(|disk| disk.records.keys());
    ids.copied().collect()
}

#[test]
fn an_hsm_serves_nobody_without_a_lease() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = new_key(&alice);
    harness.send_control(&Lease { until: 1 }).unwrap();
    assert_eq!(handles(&alice), Err(ClientError::Unreachable));
    assert_eq!(handles(&harness.client()), Err(ClientError::Unreachable));
    let until = u64::MAX / 2;
    harness.send_control(&Lease { until }).unwrap();
    assert_eq!(handles(&alice), Ok(vec![key]));
}

#[test]
fn an_hsm_catches_up_with_many_transactions_at_once() {
    let first = Harness::with_users();
    let alice = first.application("alice");
    let destroyed = new_key(&alice);
    let behind = start(snapshot(&first)).unwrap();
    // A login would be a transaction, so this client only sees public objects.
    let (before, observer) = (snapshot(&first), behind.client());
    alice.call(&DestroyObject { object: destroyed }).unwrap();
    let kept = new_key(&alice);
    let admin = first.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let (role, name) = (Role::CryptoUser, b"bob");
    admin.call(&DeleteUser { role, name }).unwrap();
    let after = snapshot(&first);
    assert_eq!(handles(&observer), Ok(Vec::new()));

    stage(&behind, &after, all_ids([&before, &after])).unwrap();
    catch_up(&behind, &after).unwrap();
    *behind.disk.lock().unwrap() = after;
    assert_eq!(handles(&behind.application("alice")), Ok(vec![kept]));
    let login = observer.log_in(Role::CryptoUser, "bob", PASSWORD);
    assert_eq!(error_code(login), ErrorCode::PinIncorrect);
}

#[test]
fn catching_up_needs_every_change_and_a_newer_head() {
    let first = Harness::with_users();
    let alice = first.application("alice");
    let (destroyed, before) = (new_key(&alice), snapshot(&first));
    let behind = start(before.clone()).unwrap();
    alice.call(&DestroyObject { object: destroyed }).unwrap();
    let created = new_key(&alice);
    let after = snapshot(&first);

    for only in [destroyed, created] {
        stage(&behind, &after, [only]).unwrap();
        assert_eq!(catch_up(&behind, &after), Err(Code::AnchorRefused));
    }
    let mut forged = after.clone();
    *forged
        .records
        .get_mut(&created)
        .unwrap()
        .last_mut()
        .unwrap() ^= 1;
    assert_eq!(stage(&behind, &forged, [created]), Err(Code::TokenRefused));
    stage(&behind, &after, [destroyed, created]).unwrap();
    assert_eq!(catch_up(&behind, &after), Ok(()));
    assert_eq!(catch_up(&behind, &after), Err(Code::AnchorRefused));
    stage(&behind, &before, [destroyed, created]).unwrap();
    assert_eq!(catch_up(&behind, &before), Err(Code::AnchorRefused));
}

#[test]
fn a_committed_change_takes_effect_and_its_reply_waits_for_the_release() {
    let harness = Harness::with_users();
    let (alice, observer) = (harness.application("alice"), harness.application("alice"));
    harness.disk.lock().unwrap().holds_replies = true;
    let before = snapshot(&harness).sequence;
    let (sender, replies) = channel();
    std::thread::spawn(move || sender.send(new_key(&alice)));
    let visible = std::iter::repeat_with(|| handles(&observer).unwrap());
    let visible = visible.flatten().next().unwrap();
    harness.send_control(&Release { sequence: before }).unwrap();
    assert_eq!(handles(&observer), Ok(vec![visible]));
    assert_eq!(replies.try_recv(), Err(TryRecvError::Empty));
    let sequence = before + 1;
    harness.send_control(&Release { sequence }).unwrap();
    assert_eq!(replies.recv(), Ok(visible));
}
