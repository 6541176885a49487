use cryptoki_sys::{CK_RV, CKR_ARGUMENTS_BAD, CKR_GENERAL_ERROR, CKR_OK, CKR_SLOT_ID_INVALID};
use strongroom_key_protocol::wire::Field as _;

use super::{Function, VERSION, respond};

const CLUSTER: &str = "[[cluster]]\nname = 'test'\nsocket = '/nonexistent/hsm.sock'";

fn request(client: u64, function: Function, arguments: &[u8]) -> Vec<u8> {
    [&client.to_be_bytes()[..], &[function.number()], arguments].concat()
}

fn open(version: u8, toml: &str, name: &str) -> Vec<u8> {
    let mut arguments = vec![version];
    toml.as_bytes().write(&mut arguments);
    name.as_bytes().write(&mut arguments);
    request(0, Function::Open, &arguments)
}

/// Checks the return value, and returns the rest of the reply.
fn check(request: &[u8], expected: CK_RV) -> Vec<u8> {
    let reply = respond(request, &[]);
    let (rv, body) = reply.expose().split_first_chunk().unwrap();
    assert_eq!(CK_RV::from_be_bytes(*rv), expected, "{request:02x?}");
    body.to_vec()
}

fn new_client() -> u64 {
    let id = check(&open(VERSION, CLUSTER, "test"), CKR_OK);
    u64::from_be_bytes(id.try_into().unwrap())
}

#[test]
fn an_unusable_configuration_is_explained() {
    for (request, cause) in [
        (open(VERSION + 1, CLUSTER, ""), "different versions"),
        (open(VERSION, CLUSTER, "other"), "no cluster other"),
        (
            open(VERSION, &format!("{CLUSTER}\nslot = 1"), ""),
            "no cluster in slot 0",
        ),
        (open(VERSION, "[[cluster]]\nname = 'a'", ""), "a socket"),
    ] {
        let detail = String::from_utf8(check(&request, CKR_GENERAL_ERROR)).unwrap();
        assert!(detail.contains(cause), "{detail}");
    }
}

#[test]
fn a_closed_client_is_gone() {
    let close = request(new_client(), Function::Close, &[]);
    check(&close, CKR_OK);
    check(&close, CKR_SLOT_ID_INVALID);
}

#[test]
fn malformed_requests_are_refused_without_a_panic() {
    check(&[], CKR_ARGUMENTS_BAD);
    let client = new_client();
    for function in Function::ALL.iter().filter(|&&f| f != Function::Close) {
        for (byte, length) in [0, 1, 0xff]
            .into_iter()
            .flat_map(|b| (0..40).map(move |n| (b, n)))
        {
            let reply = respond(&request(client, *function, &vec![byte; length]), &[byte]);
            assert!(reply.expose().len() >= size_of::<CK_RV>());
        }
    }
}
