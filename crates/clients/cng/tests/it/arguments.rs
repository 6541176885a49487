//! Bad pointers, flags and handles. `caller::output` checks short buffers in every test.

use std::ptr::{null, null_mut};

use windows_sys::Win32::Foundation::*;
use windows_sys::Win32::Security::Cryptography::*;
use windows_sys::w;

use crate::caller::{DIGEST, Key, NONE, Provider, narrow, numbers, output};
use crate::service::Service;

#[track_caller]
fn check(status: i32, results: &[Result<(), i32>]) {
    assert_eq!(results, vec![Err(status); results.len()]);
}

#[test]
fn null_pointers_malformed_names_and_unknown_flags_are_refused() {
    let (_service, provider) = (Service::start(), Provider::new().unwrap());
    let Key(p, k) = provider.begin("RSA", "key").unwrap().finalize().unwrap();
    let (name, new, length, mut buffer) = (w!("key"), &mut 0, &mut 0, [0; 256]);
    let (data, out, no_hash) = (DIGEST.as_ptr(), buffer.as_mut_ptr(), [0_usize]);
    let info = no_hash.as_ptr().cast();
    check(
        NTE_INVALID_PARAMETER,
        &[
            call!(OpenProvider(null_mut(), null(), 0)),
            call!(OpenKey(p, null_mut(), name, 0, 0)),
            call!(OpenKey(p, new, null(), 0, 0)),
            call!(OpenKey(p, new, [0xd800, 0].as_ptr(), 0, 0)),
            call!(OpenKey(p, new, name, 3, 0)),
            provider.create("").map(drop),
            provider.create(&"a".repeat(513)).map(drop),
            call!(CreatePersistedKey(p, null_mut(), w!("RSA"), name, 0, 0)),
            call!(CreatePersistedKey(p, new, null(), name, 0, 0)),
            call!(GetProviderProperty(p, null(), out, 256, length, 0)),
            call!(GetKeyProperty(p, k, null(), out, 256, length, 0)),
            call!(SetProviderProperty(p, null(), data, 4, 0)),
            call!(SetKeyProperty(p, k, w!("Length"), null(), 4, 0)),
            call!(IsAlgSupported(p, null(), 0)),
            call!(EnumAlgorithms(p, 0, null_mut(), &mut null_mut(), 0)),
            call!(EnumAlgorithms(p, 0, length, null_mut(), 0)),
            call!(EnumKeys(p, null(), null_mut(), &mut null_mut(), 0)),
            call!(EnumKeys(p, null(), &mut null_mut(), null_mut(), 0)),
            call!(ExportKey(p, k, 0, null(), null(), out, 256, length, 0)),
            call!(SignHash(p, k, null(), data, 32, out, 256, length, 2)),
            call!(SignHash(p, k, info, null(), 32, out, 256, length, 2)),
            call!(VerifySignature(p, k, null(), data, 32, out, 256, 8)),
            call!(VerifySignature(p, k, info, data, 32, null(), 256, 2)),
        ],
    );
    check(
        NTE_BAD_FLAGS,
        &[
            call!(OpenKey(p, new, name, 0, 1)),
            call!(FinalizeKey(p, k, NCRYPT_WRITE_KEY_TO_LEGACY_STORE_FLAG)),
            call!(DeleteKey(p, k, 1)),
        ],
    );
    check(
        NTE_NOT_SUPPORTED,
        &[
            call!(IsAlgSupported(p, w!("ECDH_P256"), 0)),
            call!(ImportKey(p, 0, null(), null(), new, data, 32, 0)),
            call!(Decrypt(p, k, data, 32, null(), out, 256, length, 2)),
        ],
    );
}

#[test]
fn freed_handles_and_buffers_are_refused_and_a_key_outlives_its_provider() {
    let (_service, provider) = (Service::start(), Provider::new().unwrap());
    let (p, key) = (provider.0, provider.create("key").unwrap());
    let (mut entry, mut state) = (null_mut(), null_mut());
    call!(EnumKeys(p, null(), &mut entry, &mut state, 0)).unwrap();
    call!(FreeBuffer(state)).unwrap();
    check(
        NTE_INVALID_PARAMETER,
        &[
            call!(FreeBuffer(state)),
            call!(EnumKeys(p, null(), &mut null_mut(), &mut state, 0)),
            call!(EnumKeys(p, null(), &mut null_mut(), &mut entry.cast(), 0)),
        ],
    );
    let (freed, deleted) = (provider.open("key").unwrap(), provider.create("b").unwrap());
    call!(FreeKey(p, freed.1)).unwrap();
    deleted.delete().unwrap();
    provider.open("key").unwrap();
    call!(FreeProvider(p)).unwrap();
    for bad in [freed, deleted, Key(p, 0), Key(p, p), Key(key.1, key.1)] {
        check(
            NTE_INVALID_HANDLE,
            &[
                bad.get("Name").map(drop),
                bad.set("Length", &[0; 4]),
                bad.finalize().map(drop),
                bad.export("PUBLICBLOB").map(drop),
                bad.sign(NONE, DIGEST).map(drop),
                bad.verify(NONE, DIGEST, &[1; 64]),
                bad.delete(),
                call!(FreeKey(bad.0, bad.1)),
                call!(FreeProvider(bad.0)),
                Provider(bad.0).open("key").map(drop),
                Provider(bad.0).list().map(drop),
            ],
        );
    }
    key.sign(NONE, DIGEST).unwrap();
}

#[test]
fn the_provider_describes_itself_without_a_login() {
    let (service, Provider(p)) = (Service::start(), Provider::new().unwrap());
    service.set("CLOUDHSM_PIN", "");
    let all = ["RSA", "ECDSA_P256", "ECDSA_P384", "ECDSA_P521"];
    for (operations, expected) in [
        (0, &all[..]),
        (NCRYPT_SIGNATURE_OPERATION, &all),
        (NCRYPT_ASYMMETRIC_ENCRYPTION_OPERATION, &all[..1]),
        (NCRYPT_SECRET_AGREEMENT_OPERATION, &[]),
    ] {
        let (mut count, mut list) = (0, null_mut());
        call!(EnumAlgorithms(p, operations, &mut count, &mut list, 0)).unwrap();
        let entries = unsafe { std::slice::from_raw_parts(list, count as usize) };
        let names: Vec<_> = entries.iter().map(|entry| narrow(entry.pszName)).collect();
        assert_eq!(names, expected);
        call!(FreeBuffer(list.cast())).unwrap();
    }
    let (name, value) = (w!("Use Context"), b"a\0\0\0");
    call!(SetProviderProperty(p, name, value.as_ptr(), 4, 0)).unwrap();
    let read =
        output(|out, size, length| call!(GetProviderProperty(p, name, out, size, length, 0)));
    assert_eq!(read.unwrap(), value);
    let mut key = Key(p, 0);
    call!(CreatePersistedKey(
        p,
        &mut key.1,
        w!("ECDSA_P521"),
        null(),
        0,
        0
    ))
    .unwrap();
    assert_eq!(key.get("Lengths"), Ok(numbers(&[521, 521, 0, 521])));
    assert_eq!(key.finalize(), Err(NTE_NOT_SUPPORTED));
}
