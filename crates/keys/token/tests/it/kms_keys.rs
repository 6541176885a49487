use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use strongroom_base::hex;
use strongroom_key_protocol::key::Spec;
use strongroom_testkit::eventually;
use strongroom_token_api::protocol::{
    Ciphertext, Decrypt, DestroyKey, Encrypt, GenerateDataKey, GenerateKey, KeyName,
    append_request, object_id,
};
use strongroom_token_api::refusal::Code;

use crate::harness::{Harness, assert_refused};

const NAME: KeyName = *b"0123456789abcdef";
const ENCRYPT: Encrypt<'_> = Encrypt {
    key: NAME,
    aad: b"context",
    plaintext: b"plaintext",
};

fn generate(spec: Spec) -> GenerateKey<'static> {
    GenerateKey {
        key: NAME,
        spec,
        label: b"kms",
    }
}

#[test]
fn a_key_works_until_it_is_destroyed() {
    let Some(token) = Harness::started() else {
        return;
    };
    let key = NAME;
    token.call(&generate(Spec::Symmetric)).unwrap();
    assert_refused(token.call(&generate(Spec::EccP256)), Code::KeyAmbiguous);
    let (aad, length) = (&b"context"[..], 32);
    let data_key = token.call(&GenerateDataKey { key, aad, length }).unwrap();
    let Ciphertext { iv, data } = &data_key.ciphertext;
    let decrypt = |aad| token.call(&Decrypt { key, aad, iv, data });
    assert!(decrypt(aad).unwrap().matches(data_key.plaintext.expose()));
    assert_refused(decrypt(b"another"), Code::CiphertextInvalid);

    assert!(token.call(&DestroyKey { key }).unwrap());
    assert_refused(decrypt(aad), Code::KeyNotFound);
    assert!(!token.call(&DestroyKey { key }).unwrap());

    token.call(&generate(Spec::EccP256)).unwrap();
    assert!(token.call(&DestroyKey { key }).unwrap());
    assert_eq!(token.pkcs11_tool("--list-objects"), "");
    assert_eq!(token.logins(), 1);
}

#[test]
fn kms_keys_and_other_keys_cannot_reach_each_other() {
    let Some(token) = Harness::started() else {
        return;
    };
    let slot = token.wrap("pkcs11:id=0123456789abcdef", None).unwrap();
    assert_refused(token.call(&ENCRYPT), Code::KeyNotFound);
    assert!(!token.call(&DestroyKey { key: NAME }).unwrap());
    token.unwrap(&slot, None).unwrap();

    token.call(&generate(Spec::Symmetric)).unwrap();
    for uri in ["pkcs11:object=kms", "pkcs11:id=srkms%2F1:new"] {
        assert_refused(token.wrap(uri, None), Code::KeyUnsuitable);
    }
}

#[test]
fn a_key_that_another_application_destroys_is_missed() {
    let Some(token) = Harness::started() else {
        return;
    };
    token.call(&generate(Spec::Symmetric)).unwrap();
    token.call(&ENCRYPT).unwrap();
    let id = hex::encode(&object_id(&NAME));
    token.pkcs11_tool(&format!("--delete-object --type secrkey --id {id}"));
    assert_refused(token.call(&ENCRYPT), Code::KeyNotFound);
}

#[test]
fn a_key_whose_client_has_gone_is_destroyed() {
    let Some(token) = Harness::started() else {
        return;
    };
    let mut stream = UnixStream::connect(token.path("token.sock")).unwrap();
    stream.read_exact(&mut [0; 4]).unwrap();
    stream.shutdown(Shutdown::Read).unwrap();
    let mut request = Vec::new();
    append_request(&mut request, &generate(Spec::Symmetric));
    stream.write_all(&request).unwrap();
    let deadline = Duration::from_secs(60);
    eventually("the program hangs up", deadline, || {
        stream.write(&[0]).err()
    });
    assert_eq!(token.pkcs11_tool("--list-objects"), "");
}
