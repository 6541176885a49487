//! Objects of several users: who sees them, how they change, and when they end.

use strongroom_hsm_api::application::{
    CopyObject, CreateObject, DestroyObject, Encrypt, FindObjects, GetObject, Object, RevealKey,
    SetAttributes,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes, class, key_type};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{self as ckm, Parameter};
use strongroom_hsm_client::Hsm;

use crate::harness::{Bench, Template, make_aes, refusal};

fn find(hsm: &Hsm, template: &Template) -> Vec<u64> {
    let template = template.encode();
    let template = Attributes::from_encoded(&template);
    let mut found = Vec::new();
    loop {
        let after = found.last().copied().unwrap_or(0);
        let page = hsm.call(&FindObjects { template, after }).unwrap();
        found.extend(page.objects.0.iter().map(|object| object.handle));
        if !page.has_more {
            return found;
        }
    }
}

fn create(hsm: &Hsm, template: &Template) -> Result<Object, strongroom_hsm_client::ClientError> {
    hsm.call(&CreateObject {
        template: Attributes::from_encoded(&template.encode()),
    })
}

fn secret(value: &[u8]) -> Template {
    Template::new()
        .number(cka::CLASS, class::SECRET_KEY)
        .number(cka::KEY_TYPE, key_type::AES)
        .bytes(cka::VALUE, value)
}

#[test]
fn users_see_their_own_keys_and_what_is_public() {
    let bench = Bench::with_users();
    let (alice, bob) = (bench.application("alice"), bench.application("bob"));
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true));
    let data = Template::new()
        .number(cka::CLASS, class::DATA)
        .flag(cka::TOKEN, true)
        .bytes(cka::VALUE, b"hello");
    let public = create(&alice, &data).unwrap();
    let all = Template::new();
    let mut both = vec![key.handle, public.handle];
    both.sort_unstable();
    assert_eq!(find(&alice, &all), both);
    assert_eq!(find(&bob, &all), [public.handle]);
    assert_eq!(find(&bench.stranger(), &all), [public.handle]);

    let object = key.handle;
    let encrypt = Encrypt {
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key: object,
        data: &[0; 16],
    };
    assert_eq!(refusal(bob.call(&encrypt)), ErrorCode::KeyHandleInvalid);
    let seen = refusal(bob.call(&GetObject { object }));
    assert_eq!(seen, ErrorCode::ObjectHandleInvalid);
    let ended = refusal(bob.call(&DestroyObject { object }));
    assert_eq!(ended, ErrorCode::ObjectHandleInvalid);
    assert!(alice.call(&encrypt).is_ok());
    assert_eq!(alice.call(&DestroyObject { object }), Ok(()));
    assert_eq!(refusal(alice.call(&encrypt)), ErrorCode::KeyHandleInvalid);
}

#[test]
fn session_objects_end_with_their_application() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let key = make_aes(&alice, Template::new().bytes(cka::LABEL, b"here"));
    let labelled = Template::new().bytes(cka::LABEL, b"here");
    assert_eq!(find(&alice, &labelled), [key.handle]);
    let other = bench.application("alice");
    assert!(find(&other, &labelled).is_empty(), "another program");
    alice.log_out().unwrap();
    alice
        .log_in(
            strongroom_hsm_api::application::Role::CryptoUser,
            "alice",
            crate::harness::PASSWORD,
        )
        .unwrap();
    assert!(find(&alice, &labelled).is_empty());
    assert!(bench.disk.lock().unwrap().records.len() == 3, "users alone");
}

#[test]
fn attributes_change_in_their_direction_alone() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let key = make_aes(
        &alice,
        Template::new()
            .flag(cka::TOKEN, true)
            .flag(cka::EXTRACTABLE, true),
    );
    let set = |template: Template| {
        let changed = alice.call(&SetAttributes {
            object: key.handle,
            template: Attributes::from_encoded(&template.encode()),
        });
        changed.map(|object| object.attributes)
    };
    let renamed = set(Template::new().bytes(cka::LABEL, b"new")).unwrap();
    assert_eq!(
        Attributes::from_encoded(&renamed).get(cka::LABEL),
        Some(&b"new"[..])
    );
    assert_eq!(
        find(&alice, &Template::new().bytes(cka::LABEL, b"new")).len(),
        1
    );
    assert!(set(Template::new().flag(cka::EXTRACTABLE, false)).is_ok());
    for (template, expected) in [
        (
            Template::new().flag(cka::EXTRACTABLE, true),
            ErrorCode::AttributeReadOnly,
        ),
        (
            Template::new().flag(cka::SENSITIVE, false),
            ErrorCode::AttributeReadOnly,
        ),
        (
            Template::new().flag(cka::TRUSTED, true),
            ErrorCode::AttributeReadOnly,
        ),
        (
            Template::new().bytes(cka::VALUE, &[0; 32]),
            ErrorCode::AttributeReadOnly,
        ),
        (
            Template::new().bytes(cka::MODULUS, b"1"),
            ErrorCode::AttributeTypeInvalid,
        ),
        (
            Template::new().bytes(0x7fff_0000, b"1"),
            ErrorCode::AttributeTypeInvalid,
        ),
    ] {
        assert_eq!(refusal(set(template)), expected);
    }
}

#[test]
fn templates_get_the_answer_that_the_standard_has() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    for (template, expected) in [
        (Template::new(), ErrorCode::TemplateIncomplete),
        (
            Template::new().number(cka::CLASS, class::SECRET_KEY),
            ErrorCode::TemplateIncomplete,
        ),
        (
            Template::new().number(cka::CLASS, 99),
            ErrorCode::AttributeValueInvalid,
        ),
        (secret(&[0; 17]), ErrorCode::AttributeValueInvalid),
        (
            secret(&[0; 16]).bytes(cka::MODULUS, b"1"),
            ErrorCode::TemplateInconsistent,
        ),
        (
            secret(&[0; 16]).number(cka::VALUE_LEN, 32),
            ErrorCode::TemplateInconsistent,
        ),
        (
            secret(&[0; 16]).flag(cka::LOCAL, true),
            ErrorCode::AttributeReadOnly,
        ),
        (
            secret(&[0; 16]).flag(cka::TRUSTED, true),
            ErrorCode::AttributeReadOnly,
        ),
        (
            secret(&[0; 16]).bytes(0x7fff_0000, b"1"),
            ErrorCode::AttributeTypeInvalid,
        ),
    ] {
        assert_eq!(refusal(create(&alice, &template)), expected);
    }
    let stranger = bench.stranger();
    let answer = refusal(create(&stranger, &secret(&[0; 16])));
    assert_eq!(answer, ErrorCode::UserNotLoggedIn);
}

#[test]
fn key_material_is_shown_only_where_attributes_allow_it() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let open = create(&alice, &secret(&[7; 16])).unwrap();
    let attributes = Attributes::from_encoded(&open.attributes);
    assert_eq!(attributes.get(cka::VALUE), None, "never among others");
    // `openssl enc -aes-128-ecb` of a block of zeros.
    assert_eq!(attributes.get(cka::CHECK_VALUE).map(<[u8]>::len), Some(3));
    let reveal = |key| alice.call(&RevealKey { key });
    let revealed = reveal(open.handle).unwrap();
    let value = Attributes::from_encoded(revealed.attributes.expose()).get(cka::VALUE);
    assert_eq!(value, Some(&[7; 16][..]));
    for closed in [
        secret(&[7; 16]).flag(cka::SENSITIVE, true),
        secret(&[7; 16]).flag(cka::EXTRACTABLE, false),
        secret(&[7; 16]).flag(cka::TOKEN, true),
    ] {
        let key = create(&alice, &closed).unwrap().handle;
        assert_eq!(refusal(reveal(key)), ErrorCode::AttributeSensitive);
    }
    let found = find(&alice, &Template::new().bytes(cka::VALUE, &[7; 16]));
    assert!(found.is_empty(), "nobody guesses by looking");
}

#[test]
fn copies_keep_their_key_and_may_last() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let original = create(&alice, &secret(&[7; 16])).unwrap().handle;
    let copy = |template: Template| {
        alice.call(&CopyObject {
            object: original,
            template: Attributes::from_encoded(&template.encode()),
        })
    };
    let lasting = copy(Template::new().flag(cka::TOKEN, true)).unwrap().handle;
    let encrypt = |key| {
        let (mechanism, parameter) = (ckm::AES_ECB, Parameter::None);
        let data = &[0; 16];
        alice.call(&Encrypt {
            mechanism,
            parameter,
            key,
            data,
        })
    };
    let (one, two) = (encrypt(original).unwrap(), encrypt(lasting).unwrap());
    assert!(one.data.matches(two.data.expose()));
    let seen = copy(Template::new().flag(cka::PRIVATE, false));
    assert_eq!(refusal(seen), ErrorCode::AttributeReadOnly);
}
