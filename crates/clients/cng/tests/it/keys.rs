//! Names, properties, signatures and deletion.

use strongroom_crypto::signature::Curve;
use strongroom_key_protocol::application::{self as api, Role};
use strongroom_key_protocol::attribute as cka;
use windows_sys::Win32::Foundation::*;
use windows_sys::Win32::Security::Cryptography::{
    NCRYPT_PAD_PKCS1_FLAG as PKCS1, NCRYPT_PAD_PSS_FLAG as PSS,
};

use crate::caller::{DIGEST, NONE, Padding, Provider, numbers};
use crate::service::{Service, count, generate};

#[test]
fn a_signature_verifies_only_with_its_own_digest_and_padding() {
    let (_service, provider) = (Service::start(), Provider::new().unwrap());
    let rsa = [
        Padding(PKCS1, "SHA256", 0),
        Padding(PKCS1, "", 0),
        Padding(PSS, "SHA256", 32),
        Padding(PSS, "SHA256", 0),
    ];
    for (algorithm, paddings, header, blob_bytes) in [
        ("RSA", &rsa[..], b"RSA1\0\x08\0\0", 24 + 3 + 256),
        ("ECDSA_P256", &[NONE], b"ECS1\x20\0\0\0", 8 + 64),
        ("ECDSA_P384", &rsa[..1], b"ECS3\x30\0\0\0", 8 + 96),
        ("ECDSA_P521", &[NONE], b"ECS5\x42\0\0\0", 8 + 132),
    ] {
        let created = provider
            .begin(algorithm, algorithm)
            .unwrap()
            .finalize()
            .unwrap();
        let key = provider.open(algorithm).unwrap();
        let blob = key.export("PUBLICBLOB").unwrap();
        assert_eq!((&blob[..8], blob.len()), (&header[..], blob_bytes));
        for (index, padding) in paddings.iter().enumerate() {
            let signature = created.sign(*padding, DIGEST).unwrap();
            for (other, padding) in paddings.iter().enumerate() {
                assert_eq!(
                    key.verify(*padding, DIGEST, &signature).is_ok(),
                    other == index
                );
            }
            assert_eq!(
                key.verify(*padding, &[7; 32], &signature),
                Err(NTE_BAD_SIGNATURE)
            );
        }
    }
    let key = provider.open("RSA").unwrap();
    for (padding, bytes, status) in [
        (NONE, 32, NTE_BAD_FLAGS),
        (Padding(PKCS1 | PSS, "SHA256", 0), 32, NTE_BAD_FLAGS),
        (Padding(PKCS1, "MD5", 0), 16, NTE_NOT_SUPPORTED),
        (Padding(PKCS1, "SHA384", 0), 32, NTE_INVALID_PARAMETER),
        (Padding(PKCS1, "", 0), 246, NTE_INVALID_PARAMETER),
        (Padding(PKCS1, "", 0), 65_568, NTE_INVALID_PARAMETER),
        (Padding(PSS, "", 32), 32, NTE_INVALID_PARAMETER),
        (Padding(PSS, "SHA256", 223), 32, NTE_INVALID_PARAMETER),
        (Padding(PSS, "SHA256", 65_568), 32, NTE_INVALID_PARAMETER),
    ] {
        assert_eq!(key.sign(padding, &vec![1; bytes]), Err(status));
    }
}

#[test]
fn a_private_key_is_neither_overwritten_nor_exported() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let late = provider.begin("ECDSA_P384", "ca").unwrap();
    let key = provider.create("ca").unwrap();
    assert_eq!(provider.begin("RSA", "ca"), Err(NTE_EXISTS));
    assert_eq!(late.finalize(), Err(NTE_EXISTS));
    late.delete().unwrap();
    let signature = provider.open("ca").unwrap().sign(NONE, DIGEST).unwrap();
    key.verify(NONE, DIGEST, &signature).unwrap();
    for blob_type in [
        "PRIVATEBLOB",
        "ECCPRIVATEBLOB",
        "PKCS8_PRIVATEKEY",
        "OpaqueTransport",
    ] {
        assert_eq!(key.export(blob_type), Err(NTE_NOT_SUPPORTED));
    }
    assert_eq!(
        count(
            &service.user("user"),
            &[cka::NEVER_EXTRACTABLE, cka::SENSITIVE, cka::PRIVATE]
        ),
        1
    );
}

#[test]
fn concurrent_creators_and_openers_of_a_name_get_the_same_key() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    for name in ["a", "b", "c"] {
        let open = move || provider.open(name);
        let drafts = [(); 4].map(|()| provider.begin("ECDSA_P256", name).unwrap());
        let threads = drafts.map(|draft| std::thread::spawn(move || (draft.finalize(), open())));
        let mut first = open();
        while first == Err(NTE_BAD_KEYSET) && !threads.iter().all(|thread| thread.is_finished()) {
            first = open();
        }
        let first = if first == Err(NTE_BAD_KEYSET) {
            open()
        } else {
            first
        };
        let results = threads.map(|thread| thread.join().unwrap());
        let signature = first.unwrap().sign(NONE, DIGEST).unwrap();
        let refused = results
            .iter()
            .filter(|(created, _)| *created == Err(NTE_EXISTS));
        assert_eq!(refused.count(), 3);
        for (created, opened) in results {
            created
                .or(opened)
                .unwrap()
                .verify(NONE, DIGEST, &signature)
                .unwrap();
        }
    }
    assert_eq!(count(&service.user("user"), &[]), 6);
}

#[test]
fn the_reservation_of_a_crashed_creator_expires() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let mut marker = cka::AttributeSet::default();
    marker.set_number(cka::CLASS, cka::class::DATA);
    marker.set_flag(cka::TOKEN, true);
    marker.set_flag(cka::PRIVATE, true);
    marker.set(cka::APPLICATION, "Strongroom CNG reservation");
    marker.set(cka::OBJECT_ID, "key");
    marker.set_number(cka::VALUE, 1_000_000_000_000);
    let (user, marker) = (service.user("user"), marker.encode());
    let template = cka::Attributes::from_encoded(&marker);
    user.call(&api::CreateObject { template }).unwrap();
    provider.create("key").unwrap();
    assert_eq!(count(&user, &[]), 2);
}

#[test]
fn an_ambiguous_name_is_refused_and_deletion_removes_only_its_own_pair() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let user = service.user("user");
    generate(&user, b"twice", Curve::P256, &[]);
    let [key, stale] = [(); 2].map(|()| provider.open("twice").unwrap());
    generate(&user, b"twice", Curve::P384, &[]);
    assert_eq!(provider.open("twice"), Err(NTE_KEYSET_ENTRY_BAD));
    assert_eq!(provider.create("twice"), Err(NTE_EXISTS));
    assert_eq!(provider.list().unwrap(), ["twice"]);
    key.delete().unwrap();
    assert_eq!(stale.sign(NONE, DIGEST), Err(NTE_BAD_KEYSET));
    assert_eq!(stale.delete(), Err(NTE_BAD_KEYSET));
    assert_eq!(
        provider.open("twice").unwrap().get("Length"),
        Ok(numbers(&[384]))
    );
    assert_eq!(count(&user, &[]), 2);
}

#[test]
fn another_user_can_share_a_key_but_not_displace_one() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let create = api::CreateUser {
        role: Role::CryptoUser,
        name: b"bob",
        password: b"1234",
    };
    service.admin().call(&create).unwrap();
    let bob = service.user("bob");
    service.set("CLOUDHSM_PIN", "USER:1234");
    provider.create("own").unwrap();
    generate(&bob, b"own", Curve::P384, &[(cka::SHARE_WITH, b"user")]);
    generate(&bob, b"shared", Curve::P384, &[(cka::SHARE_WITH, b"user")]);
    generate(&bob, b"visible", Curve::P384, &[(cka::PRIVATE, &[0])]);
    assert_eq!(provider.list().unwrap(), ["own", "shared"]);
    assert_eq!(
        provider.open("own").unwrap().get("Length"),
        Ok(numbers(&[256]))
    );
    assert_eq!(provider.open("visible"), Err(NTE_BAD_KEYSET));
    let shared = provider.open("shared").unwrap();
    assert_eq!(shared.delete(), Err(NTE_PERM));
    shared.sign(NONE, DIGEST).unwrap();
}

#[test]
fn the_attributes_of_a_key_restrict_the_provider() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let user = service.user("user");
    for (name, attribute, value) in [("a", cka::SIGN, 0), ("b", cka::ALWAYS_AUTHENTICATE, 1)] {
        generate(
            &user,
            name.as_bytes(),
            Curve::P256,
            &[(attribute, &[value]), (cka::DESTROYABLE, &[0])],
        );
        let key = provider.open(name).unwrap();
        assert_eq!(key.sign(NONE, DIGEST), Err(NTE_PERM));
        assert_eq!(key.delete(), Err(NTE_PERM));
    }
    assert_eq!(count(&user, &[]), 4);
}

#[test]
fn a_listing_spans_pages_and_omits_keys_that_cng_cannot_name() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    assert_eq!(provider.list(), Ok(Vec::new()));
    let user = service.user("user");
    generate(&user, b"koblitz", Curve::Secp256k1, &[]);
    assert_eq!(provider.open("koblitz"), Err(NTE_NOT_SUPPORTED));
    for label in [&b""[..], b"a\0b", b"\xff", &[b'a'; 513]] {
        generate(&user, label, Curve::P256, &[]);
    }
    let names: Vec<_> = (0..20)
        .map(|index| format!("{index:02}{}", "鍵".repeat(510)))
        .collect();
    for name in &names {
        provider.create(name).unwrap();
    }
    assert_eq!(provider.list(), Ok(names));
}

#[test]
fn a_property_is_applied_or_refused() {
    let (service, provider) = (Service::start(), Provider::new().unwrap());
    let key = provider.begin("RSA", "k").unwrap();
    assert_eq!(key.export("PUBLICBLOB"), Err(NTE_BAD_KEY_STATE));
    for (property, value, expected) in [
        ("Length", &[2304][..], Ok(())),
        ("Length", &[1024], Err(NTE_NOT_SUPPORTED)),
        ("Length", &[2049], Err(NTE_NOT_SUPPORTED)),
        ("Length", &[], Err(NTE_INVALID_PARAMETER)),
        ("Key Usage", &[0xff_ffff], Ok(())),
        ("Key Usage", &[1], Err(NTE_NOT_SUPPORTED)),
        ("Export Policy", &[1], Ok(())),
        ("Export Policy", &[3], Err(NTE_NOT_SUPPORTED)),
        ("HWND Handle", &[5, 0], Ok(())),
        ("UI Policy", &[1, 0, 0, 0], Ok(())),
        ("UI Policy", &[1, 2, 0, 0], Err(NTE_NOT_SUPPORTED)),
        ("Security Descr", &[1; 5], Err(NTE_NOT_SUPPORTED)),
    ] {
        assert_eq!(key.set(property, &numbers(value)), expected, "{property}");
    }
    key.finalize().unwrap();
    assert_eq!(key.finalize(), Err(NTE_BAD_KEY_STATE));
    assert_eq!(key.set("Key Usage", &numbers(&[0xff_ffff])), Ok(()));
    assert_eq!(key.set("Key Usage", &numbers(&[2])), Ok(()));
    assert_eq!(key.set("Key Usage", &numbers(&[6])), Err(NTE_BAD_KEY_STATE));
    assert_eq!(
        key.set("Export Policy", &numbers(&[0])),
        Err(NTE_BAD_KEY_STATE)
    );
    for (property, expected) in [
        ("Unique Name", Ok(b"k\0\0\0".to_vec())),
        ("Algorithm Group", Ok(b"R\0S\0A\0\0\0".to_vec())),
        ("Lengths", Ok(numbers(&[2048, 4096, 256, 2048]))),
        ("Block Length", Ok(numbers(&[288]))),
        ("Key Usage", Ok(numbers(&[2]))),
        ("Key Type", Ok(numbers(&[0x20]))),
        ("CLR IsEphemeral", Err(NTE_NOT_FOUND)),
    ] {
        assert_eq!(key.get(property), expected, "{property}");
    }
    assert_eq!(
        count(
            &service.user("user"),
            &[cka::EXTRACTABLE, cka::SENSITIVE, cka::DECRYPT]
        ),
        1
    );
}
