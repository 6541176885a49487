//! One client cannot tie up the HSM: timeouts, and authorization before work.

use strongroom_key_process::serve::connections::Standing::{Active, Evictable, TimedOut};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;

use crate::client::{Client, frame};
use crate::cluster::Cluster;
use crate::fixture::{create_user, generate_key, login, reset_password, token_key};
use crate::harness::{PASSWORD, Template};

#[test]
fn stalled_connections_time_out_and_idle_logins_do_not() {
    let mut cluster = Cluster::with_users(1);
    let [silent, handshaking] = [(); 2].map(|()| Client::open(cluster.hsm(0), None));
    let [trickling, idle] = [(); 2].map(|()| cluster.log_in("alice"));
    let anonymous = cluster.connect();
    handshaking.send(&[]);
    let request = create_user("dave");
    let timeline = [
        (9, [Active; 5]),
        (1, [TimedOut, TimedOut, Evictable, Active, Active]),
        (20, [TimedOut, TimedOut, Evictable, TimedOut, Active]),
        (86_400, [TimedOut, TimedOut, Evictable, TimedOut, Active]),
    ];
    for (byte, (seconds, expected)) in request.chunks(1).zip(timeline) {
        trickling.send(byte);
        cluster.clock.advance(seconds);
        let clients = [&silent, &handshaking, &anonymous, &trickling, &idle];
        assert_eq!(clients.map(Client::standing), expected);
    }
}

#[test]
fn slow_commands_without_a_login_are_refused_before_any_work() {
    let cluster = Cluster::with_users(1);
    let client = cluster.connect();
    // The key has no components, so parsing it would give another error.
    let key = Template::new()
        .number(cka::CLASS, class::PRIVATE_KEY)
        .number(cka::KEY_TYPE, key_type::RSA)
        .encode();
    let template = Attributes::from_encoded(&key);
    for (request, error) in [
        (
            frame(&api::CreateObject { template }),
            ErrorCode::UserNotLoggedIn,
        ),
        (create_user("dave"), ErrorCode::UserNotLoggedIn),
        (reset_password("alice"), ErrorCode::UserNotLoggedIn),
        (
            frame(&api::Activate { password: PASSWORD }),
            ErrorCode::UserAlreadyLoggedIn,
        ),
    ] {
        client.send(&request);
        assert_eq!(client.receive(), Some(Err(error)));
    }
}

/// Sends `request` without waiting for replies until the HSM is busy.
fn fill_queue(client: &Client, request: &[u8]) {
    let refused = (0..5000).find_map(|_| {
        client.send(request);
        client.receive()
    });
    assert_eq!(refused, Some(Err(ErrorCode::TokenResourceExceeded)));
}

#[test]
fn logins_of_unknown_users_do_not_crowd_out_changes() {
    let mut cluster = Cluster::with_users(1);
    let alice = cluster.log_in_on(cluster.connect_to(0, &[]), "alice");
    fill_queue(&cluster.connect_to(0, &[]), &login("nobody", PASSWORD));
    assert!(cluster.request(&alice, &generate_key(token_key())).is_ok());
}

#[test]
fn a_full_queue_does_not_count_a_right_password_as_wrong() {
    let mut cluster = Cluster::with_users(1);
    let bob = cluster.log_in_on(cluster.connect_to(0, &[]), "bob");
    fill_queue(&bob, &create_user("dave"));
    let alice = cluster.connect_to(0, &[]);
    alice.send(&login("alice", PASSWORD));
    cluster.commit(0);
    assert!(matches!(cluster.wait(&alice), Some(Ok(_))));
}
