//! The visibility, modification and lifetime of objects, with several users.

use strongroom_hsm_client::Hsm;
use strongroom_key_protocol::application::{
    CopyObject, CreateObject, DestroyObject, Encrypt, FindObjects, GetObject, Object, RevealKey,
    SetAttributes,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use crate::harness::{Harness, Template, error_code, generate_aes};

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
fn users_see_their_own_keys_and_public_objects() {
    let harness = Harness::with_users();
    let (alice, bob) = (harness.application("alice"), harness.application("bob"));
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true));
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
    assert_eq!(find(&harness.client(), &all), [public.handle]);

    let object = key.handle;
    let encrypt = Encrypt {
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key: object,
        data: &[0; 16],
    };
    assert_eq!(error_code(bob.call(&encrypt)), ErrorCode::KeyHandleInvalid);
    let seen = error_code(bob.call(&GetObject { object }));
    assert_eq!(seen, ErrorCode::ObjectHandleInvalid);
    let destroyed = error_code(bob.call(&DestroyObject { object }));
    assert_eq!(destroyed, ErrorCode::ObjectHandleInvalid);
    assert!(alice.call(&encrypt).is_ok());
    assert_eq!(alice.call(&DestroyObject { object }), Ok(()));
    assert_eq!(
        error_code(alice.call(&encrypt)),
        ErrorCode::KeyHandleInvalid
    );
}

#[test]
fn session_objects_end_with_their_application() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(&alice, Template::new().bytes(cka::LABEL, b"here"));
    let labelled = Template::new().bytes(cka::LABEL, b"here");
    assert_eq!(find(&alice, &labelled), [key.handle]);
    let other = harness.application("alice");
    assert!(find(&other, &labelled).is_empty(), "another program");
    alice.log_out().unwrap();
    alice
        .log_in(
            strongroom_key_protocol::application::Role::CryptoUser,
            "alice",
            crate::harness::PASSWORD,
        )
        .unwrap();
    assert!(find(&alice, &labelled).is_empty());
    assert!(
        harness.disk.lock().unwrap().records.len() == 3,
        "only user records"
    );
}

#[test]
fn attributes_change_only_in_the_allowed_direction() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(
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
        assert_eq!(error_code(set(template)), expected);
    }
}

#[test]
fn invalid_templates_return_the_standard_errors() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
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
        assert_eq!(error_code(create(&alice, &template)), expected);
    }
    let anonymous = harness.client();
    let outcome = error_code(create(&anonymous, &secret(&[0; 16])));
    assert_eq!(outcome, ErrorCode::UserNotLoggedIn);
}

#[test]
fn key_material_is_readable_only_if_attributes_allow_it() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let open = create(&alice, &secret(&[7; 16])).unwrap();
    let attributes = Attributes::from_encoded(&open.attributes);
    assert_eq!(
        attributes.get(cka::VALUE),
        None,
        "the value is not among the attributes"
    );
    // The check value has three bytes.
    assert_eq!(attributes.get(cka::CHECK_VALUE).map(<[u8]>::len), Some(3));
    let reveal = |key| alice.call(&RevealKey { key });
    let revealed = reveal(open.handle).unwrap();
    let value = Attributes::from_encoded(revealed.attributes.expose()).get(cka::VALUE);
    assert_eq!(value, Some(&[7; 16][..]));
    for protected in [
        secret(&[7; 16]).flag(cka::SENSITIVE, true),
        secret(&[7; 16]).flag(cka::EXTRACTABLE, false),
        secret(&[7; 16]).flag(cka::TOKEN, true),
    ] {
        let key = create(&alice, &protected).unwrap().handle;
        assert_eq!(error_code(reveal(key)), ErrorCode::AttributeSensitive);
    }
    let found = find(&alice, &Template::new().bytes(cka::VALUE, &[7; 16]));
    assert!(found.is_empty(), "a search never matches key material");
}

#[test]
fn copies_keep_their_key_and_can_be_token_objects() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let original = create(&alice, &secret(&[7; 16])).unwrap().handle;
    let copy = |template: Template| {
        alice.call(&CopyObject {
            object: original,
            template: Attributes::from_encoded(&template.encode()),
        })
    };
    let token_copy = copy(Template::new().flag(cka::TOKEN, true)).unwrap().handle;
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
    let (one, two) = (encrypt(original).unwrap(), encrypt(token_copy).unwrap());
    assert!(one.data.matches(two.data.expose()));
    let seen = copy(Template::new().flag(cka::PRIVATE, false));
    assert_eq!(error_code(seen), ErrorCode::AttributeReadOnly);
}

#[test]
fn the_check_value_of_a_certificate_is_verified_and_searchable() {
    // The start of the SHA-1 of "abc" (FIPS 180-4).
    const CHECK_VALUE: [u8; 3] = [0xa9, 0x99, 0x3e];
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let certificate = || {
        Template::new()
            .number(cka::CLASS, class::CERTIFICATE)
            .number(cka::CERTIFICATE_TYPE, 0)
            .bytes(cka::VALUE, b"abc")
    };
    let handle = create(&alice, &certificate()).unwrap().handle;
    let search = |value| find(&alice, &Template::new().bytes(cka::CHECK_VALUE, value));
    assert_eq!(search(&CHECK_VALUE), [handle]);
    assert!(search(b"abc").is_empty());
    let create_with = |value| create(&alice, &certificate().bytes(cka::CHECK_VALUE, value));
    assert!(create_with(&CHECK_VALUE).is_ok());
    assert_eq!(
        error_code(create_with(b"abc")),
        ErrorCode::AttributeValueInvalid
    );
}
