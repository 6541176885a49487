//! Interleavings of threads within one command, which the simulator cannot produce.

use strongroom_base::env::SystemRandom;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet};

use super::*;

fn object_with(flag: u32) -> Object {
    let mut attributes = AttributeSet::default();
    attributes.set_flag(flag, true);
    Object::new(1, 7, &attributes, Vec::new()).unwrap()
}

#[test]
fn a_stale_update_neither_overwrites_nor_revives_a_session_object() {
    let application = Application::new([0; 16], None, &SystemRandom);
    let first = Arc::new(object_with(cka::ENCRYPT));
    application.add_objects(&[Arc::clone(&first)]).unwrap();
    assert!(application.replace_object(&first, object_with(cka::SENSITIVE)));
    assert!(!application.replace_object(&first, object_with(cka::SIGN)));
    let second = application.object(1).unwrap();
    assert!(second.flag(cka::SENSITIVE));

    application.destroy_object(1);
    assert!(!application.replace_object(&second, object_with(cka::SIGN)));
    assert!(application.object(1).is_none());
}

#[test]
fn a_command_that_began_before_a_logout_adds_nothing_after_it() {
    let application = Application::new([0; 16], None, &SystemRandom);
    let before = application.state().epoch;
    let after = application.log_out(before);
    let add = || application.add_objects(&[Arc::new(object_with(cka::PRIVATE))]);
    assert_eq!(
        application.during(before, add),
        Err(ErrorCode::UserNotLoggedIn)
    );
    assert!(application.object(1).is_none());
    assert_eq!(application.during(after, add), Ok(()));
}

#[test]
fn the_largest_application_releases_its_memory_first() {
    let applications = Applications::default();
    let all = [10, 1000, 100].map(|bytes| {
        let (application, _) = applications.join(None, |_| None, &SystemRandom);
        let object = Object::new(1, 7, &AttributeSet::default(), vec![0; bytes]).unwrap();
        application.add_objects(&[Arc::new(object)]).unwrap();
        application
    });
    let kept = || all.each_ref().map(|one| one.object(1).is_some());
    applications.release_memory(|| false);
    assert_eq!(kept(), [true, true, true]);
    // Ending the operations of all three is enough.
    let mut checks = 0;
    applications.release_memory(|| {
        checks += 1;
        checks <= all.len()
    });
    assert_eq!(kept(), [true, true, true]);
    applications.release_memory(|| kept() == [true, true, true]);
    assert_eq!(kept(), [true, false, true]);
    applications.release_memory(|| true);
    assert_eq!(kept(), [false, false, false]);
}

#[test]
fn joining_reads_the_records_without_holding_the_applications_lock() {
    let applications = Applications::default();
    let ticket = Ticket {
        application: [0; 16],
        user: 7,
        generation: 1,
        issued: 0,
        issuer: String::new(),
    };
    let mut was_unlocked = false;
    let find = |_: &Ticket| {
        was_unlocked = applications.0.try_lock().is_ok();
        None
    };
    applications.join(Some(ticket), find, &SystemRandom);
    assert!(was_unlocked);
}
