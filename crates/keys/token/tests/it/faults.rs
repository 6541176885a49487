use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;

use strongroom_token_api::client::Error;
use strongroom_token_api::protocol::{Check, append_reply};
use strongroom_token_api::refusal::Code;

use crate::harness::{Harness, KEY, WITH_PIN_FILE, assert_refused};

#[test]
fn a_hang_or_a_crash_ends_the_program_and_a_restart_recovers() {
    let Some(mut token) = Harness::started() else {
        return;
    };
    let slot = token.wrap(KEY, None).unwrap();
    for fault in ["hang", "crash", "hang-in-login"] {
        token.set_fault(fault);
        token.start(&["--pin-file", "pin", "--timeout", "1"]);
        let result = token.unwrap(&slot, None);
        assert!(
            matches!(result, Err(Error::Closed | Error::Unreachable(..))),
            "{result:?}"
        );
        token.wait_for_exit();
        assert!(matches!(
            token.unwrap(&slot, None),
            Err(Error::Unreachable(..))
        ));
        token.remove(fault);
        token.start(WITH_PIN_FILE);
        token.unwrap(&slot, None).unwrap();
    }
}

#[test]
fn a_token_that_returns_is_used_again() {
    let Some(token) = Harness::started() else {
        return;
    };
    let slot = token.wrap(KEY, None).unwrap();
    let mut tokens = fs::read_dir(token.path("tokens")).unwrap();
    let plugged = tokens.next().unwrap().unwrap().path();
    fs::rename(&plugged, token.path("unplugged")).unwrap();
    assert_refused(token.unwrap(&slot, None), Code::TokenAbsent);
    assert_refused(token.wrap(KEY, None), Code::TokenAbsent);
    fs::rename(token.path("unplugged"), &plugged).unwrap();
    token.unwrap(&slot, None).unwrap();
}

#[test]
fn malformed_requests_are_refused_in_order() {
    let Some(token) = Harness::started() else {
        return;
    };
    let mut stream = UnixStream::connect(token.path("token.sock")).unwrap();
    // Empty, unknown, a valid Check, a truncated Encrypt.
    stream
        .write_all(b"\0\0\0\x01\xff\0\x01\x10\0\x02\x13\0")
        .unwrap();
    let mut expected = b"\0\x02\0\x01".to_vec();
    for is_valid in [false, false, true, false] {
        append_reply(
            &mut expected,
            &is_valid.then_some(()).ok_or(Code::BadRequest.into()),
        );
    }
    let mut replies = vec![0; expected.len()];
    stream.read_exact(&mut replies).unwrap();
    assert_eq!(replies, expected);

    stream.write_all(b"\xff\xff").unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    token.call(&Check {}).unwrap();
}
