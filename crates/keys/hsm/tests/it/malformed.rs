//! Clients that violate the protocol.

use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::frame::FRAME_LENGTH_MAX;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::table::Command;
use strongroom_key_protocol::wire::{Field, Malformed, Reader, encode};

use crate::harness::{Harness, Template, error_code, generate_aes};

/// A command with an arbitrary body and reply.
struct Raw<const NUMBER: u8>(Vec<u8>);

struct Anything;

impl<'a, const NUMBER: u8> Field<'a> for Raw<NUMBER> {
    fn read(_: &mut Reader<'a>) -> Result<Self, Malformed> {
        Err(Malformed)
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }
}

impl<'a> Field<'a> for Anything {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        while reader.field::<u8>().is_ok() {}
        Ok(Self)
    }

    fn write(&self, _: &mut Vec<u8>) {}
}

impl<'a, const NUMBER: u8> Command<'a> for Raw<NUMBER> {
    const NUMBER: u8 = NUMBER;
    type Reply = Anything;
}

/// Sends `body` truncated to every length, and with every byte changed in two ways.
fn mutate<const NUMBER: u8>(hsm: &Hsm, body: &[u8]) {
    let send = |body: Vec<u8>| {
        let outcome = hsm.call(&Raw::<NUMBER>(body));
        assert!(
            matches!(outcome, Ok(_) | Err(ClientError::Refused(_))),
            "{NUMBER}"
        );
    };
    (0..body.len()).for_each(|length| send(body[..length].to_vec()));
    for index in 0..body.len() {
        for change in [1, 0xff] {
            let mut changed = body.to_vec();
            changed[index] ^= change;
            send(changed);
        }
    }
}

#[test]
fn malformed_commands_cause_no_panic() {
    static PANICKED: AtomicBool = AtomicBool::new(false);
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICKED.store(true, Ordering::Relaxed);
        before(panic);
    }));
    let harness = Harness::with_users();
    let hsm = harness.application("alice");
    let aes = || {
        let template = Template::new().flag(cka::TOKEN, false);
        generate_aes(&hsm, template.flag(cka::EXTRACTABLE, true)).handle
    };
    let (key, other) = (aes(), aes());
    let template = Template::new()
        .number(cka::CLASS, class::SECRET_KEY)
        .number(cka::KEY_TYPE, key_type::AES)
        .bytes(cka::VALUE, &[7; 16])
        .encode();
    let template = Attributes::from_encoded(&template);
    let parameter = Parameter::None;
    mutate::<{ api::CreateObject::NUMBER }>(&hsm, &encode(&api::CreateObject { template }));
    mutate::<{ api::FindObjects::NUMBER }>(&hsm, &encode(&api::FindObjects { template, after: 0 }));
    let copied = Attributes::from_encoded(&[]);
    mutate::<{ api::CopyObject::NUMBER }>(
        &hsm,
        &encode(&api::CopyObject {
            object: key,
            template: copied,
        }),
    );
    let data = &[1; 16];
    mutate::<{ api::Encrypt::NUMBER }>(
        &hsm,
        &encode(&api::Encrypt {
            mechanism: ckm::AES_CBC_PAD,
            parameter: Parameter::Iv(&[0; 16]),
            key,
            data,
        }),
    );
    let wrapped = hsm
        .call(&api::WrapKey {
            mechanism: ckm::AES_KEY_WRAP_KWP,
            parameter,
            wrapping: key,
            key: other,
        })
        .unwrap();
    mutate::<{ api::UnwrapKey::NUMBER }>(
        &hsm,
        &encode(&api::UnwrapKey {
            mechanism: ckm::AES_KEY_WRAP_KWP,
            parameter: Parameter::None,
            unwrapping: key,
            wrapped: wrapped.data.expose(),
            template,
        }),
    );
    assert!(!PANICKED.load(Ordering::Relaxed));
    assert_eq!(hsm.greet().unwrap().state.name, "alice");
}

#[test]
fn an_oversized_command_leaves_session_keys_intact() {
    let harness = Harness::with_users();
    let hsm = harness.application("alice");
    let object = generate_aes(&hsm, Template::new().flag(cka::TOKEN, false)).handle;
    let oversized = Raw::<{ api::GenerateKeyPair::NUMBER }>(vec![0; FRAME_LENGTH_MAX]);
    assert_eq!(error_code(hsm.call(&oversized)), ErrorCode::DeviceMemory);
    assert!(hsm.call(&api::GetObject { object }).is_ok());
}

#[test]
fn invalid_tls_closes_the_connection() {
    let harness = Harness::with_users();
    for garbage in [[0_u8; 64], [0xff; 64], [22; 64]] {
        assert!(harness.disconnects_after(&garbage));
    }
    // A TLS record header, followed by more bytes than a handshake may use.
    let mut endless = vec![0; 24_000];
    endless[..5].copy_from_slice(&[22, 3, 1, 0x40, 0]);
    assert!(harness.disconnects_after(&endless));
    assert!(harness.client().greet().is_ok());
}
