//! The message-based functions of version 3.0, and the C_VerifySignature functions of 3.2.

use std::ffi::c_void;
use std::ptr::{from_mut, null_mut};

use cryptoki_sys::*;
use strongroom_base::hex;
use strongroom_pkcs11::*;

use crate::mechanisms::generate_pair;
use crate::support::{
    Service, attribute, generate_aes, mechanism, raw_parts, read_output, user_session,
};

/// The GCM specification of McGrew and Viega, test case 16.
const KEY: &str = "feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308";
const IV: &str = "cafebabefacedbaddecaf888";
const HEADER: &str = "feedfacedeadbeeffeedfacedeadbeefabaddad2";
const PLAINTEXT: &str = concat!(
    "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72",
    "1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39"
);
const CIPHERTEXT: &str = concat!(
    "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa",
    "8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662"
);
const TAG: &str = "76fc6ece0f4e1768cddf8853bb2d551b";

fn bytes(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}

/// Returns message parameters that point to `iv` and `tag`.
fn parameters(
    iv: &mut [u8],
    tag: &mut [u8],
    generator: CK_GENERATOR_FUNCTION,
) -> CK_GCM_MESSAGE_PARAMS {
    CK_GCM_MESSAGE_PARAMS {
        pIv: iv.as_mut_ptr(),
        ulIvLen: iv.len().try_into().unwrap(),
        ulIvFixedBits: 0,
        ivGenerator: generator,
        pTag: tag.as_mut_ptr(),
        ulTagBits: (tag.len() * 8).try_into().unwrap(),
    }
}

fn raw_parameters(parameters: &mut CK_GCM_MESSAGE_PARAMS) -> (*mut c_void, CK_ULONG) {
    let length = size_of::<CK_GCM_MESSAGE_PARAMS>().try_into().unwrap();
    (from_mut(parameters).cast(), length)
}

fn import_key(session: CK_SESSION_HANDLE) -> CK_OBJECT_HANDLE {
    let (class, kind, yes, value) = (CKO_SECRET_KEY, CKK_AES, CK_TRUE, bytes(KEY));
    let mut template = [
        attribute(CKA_CLASS, &class),
        attribute(CKA_KEY_TYPE, &kind),
        attribute(CKA_ENCRYPT, &yes),
        attribute(CKA_DECRYPT, &yes),
        attribute(CKA_VALUE, value.as_slice()),
    ];
    let mut key = 0;
    let created = unsafe { C_CreateObject(session, template.as_mut_ptr(), 5, &mut key) };
    assert_eq!(created, CKR_OK);
    key
}

#[test]
fn message_encryption_matches_the_test_vector() {
    let _service = Service::start();
    let session = user_session();
    let key = import_key(session);
    let ck_mechanism = &mut mechanism(CKM_AES_GCM, &[] as &[u8]);
    let (mut iv, header, plaintext) = (bytes(IV), bytes(HEADER), bytes(PLAINTEXT));
    let mut tag = [0; 16];
    let ((header, header_length), (data, length)) = (raw_parts(&header), raw_parts(&plaintext));

    assert_eq!(
        unsafe { C_MessageEncryptInit(session, ck_mechanism, key) },
        CKR_OK
    );
    let mut message = parameters(&mut iv, &mut tag, CKG_NO_GENERATE);
    let (start, size) = raw_parameters(&mut message);
    let whole = read_output(|out, out_length| unsafe {
        C_EncryptMessage(
            session,
            start,
            size,
            header,
            header_length,
            data,
            length,
            out,
            out_length,
        )
    });
    assert_eq!(whole.unwrap(), bytes(CIPHERTEXT));
    assert_eq!(tag.as_slice(), bytes(TAG));

    // The same message in two parts.
    tag.fill(0);
    let initialized = unsafe { C_EncryptMessageBegin(session, start, size, header, header_length) };
    assert_eq!(initialized, CKR_OK);
    let mut parts = Vec::new();
    for (index, part) in plaintext.chunks(50).enumerate() {
        let (data, length) = raw_parts(part);
        let flags = if index == 1 { CKF_END_OF_MESSAGE } else { 0 };
        let next = read_output(|out, out_length| unsafe {
            C_EncryptMessageNext(session, start, size, data, length, out, out_length, flags)
        });
        parts.extend(next.unwrap());
    }
    assert_eq!(parts, bytes(CIPHERTEXT));
    assert_eq!(tag.as_slice(), bytes(TAG));
    assert_eq!(unsafe { C_MessageEncryptFinal(session) }, CKR_OK);
    let ended = unsafe { C_MessageEncryptFinal(session) };
    assert_eq!(ended, CKR_OPERATION_NOT_INITIALIZED);
}

#[test]
fn message_decryption_verifies_the_tag() {
    let _service = Service::start();
    let session = user_session();
    let key = import_key(session);
    let ck_mechanism = &mut mechanism(CKM_AES_GCM, &[] as &[u8]);
    let (mut iv, mut tag) = (bytes(IV), bytes(TAG));
    let (header, ciphertext) = (bytes(HEADER), bytes(CIPHERTEXT));
    let ((header, header_length), (data, length)) = (raw_parts(&header), raw_parts(&ciphertext));
    assert_eq!(
        unsafe { C_MessageDecryptInit(session, ck_mechanism, key) },
        CKR_OK
    );
    let mut message = parameters(&mut iv, &mut tag, CKG_NO_GENERATE);
    let (start, size) = raw_parameters(&mut message);
    let decrypt = || {
        read_output(|out, out_length| unsafe {
            C_DecryptMessage(
                session,
                start,
                size,
                header,
                header_length,
                data,
                length,
                out,
                out_length,
            )
        })
    };
    assert_eq!(decrypt(), Ok(bytes(PLAINTEXT)));
    tag[0] ^= 1;
    assert_eq!(decrypt(), Err(CKR_AEAD_DECRYPT_FAILED));
    // The failure does not affect the next message.
    tag[0] ^= 1;
    assert_eq!(decrypt(), Ok(bytes(PLAINTEXT)));

    let initialized = unsafe { C_DecryptMessageBegin(session, start, size, header, header_length) };
    assert_eq!(initialized, CKR_OK);
    let mut buffer = [0; 100];
    let (first, last) = ciphertext.split_at(30);
    for (part, flags, expected) in [(first, 0, 0), (last, CKF_END_OF_MESSAGE, 60)] {
        let ((data, length), mut written) = (raw_parts(part), 100);
        let next = unsafe {
            C_DecryptMessageNext(
                session,
                start,
                size,
                data,
                length,
                buffer.as_mut_ptr(),
                &mut written,
                flags,
            )
        };
        assert_eq!((next, written), (CKR_OK, expected));
    }
    assert_eq!(buffer[..60], bytes(PLAINTEXT));
}

#[test]
fn random_ivs_differ_and_counter_ivs_are_refused() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let ck_mechanism = &mut mechanism(CKM_AES_GCM, &[] as &[u8]);
    assert_eq!(
        unsafe { C_MessageEncryptInit(session, ck_mechanism, key) },
        CKR_OK
    );
    let (data, length) = raw_parts(b"data");
    let encrypt = |iv: &mut [u8], generator| {
        let mut tag = [0; 16];
        let mut message = parameters(iv, &mut tag, generator);
        let (start, size) = raw_parameters(&mut message);
        let (mut out, mut out_length) = ([0; 4], 4);
        unsafe {
            C_EncryptMessage(
                session,
                start,
                size,
                null_mut(),
                0,
                data,
                length,
                out.as_mut_ptr(),
                &mut out_length,
            )
        }
    };
    let (mut one, mut two) = ([0; 12], [0; 12]);
    assert_eq!(encrypt(&mut one, CKG_GENERATE_RANDOM), CKR_OK);
    assert_eq!(encrypt(&mut two, CKG_GENERATE), CKR_OK);
    assert_ne!(one, two);
    for (iv, generator) in [
        (&mut [0; 12][..], CKG_GENERATE_COUNTER),
        (&mut [0; 8][..], CKG_GENERATE_RANDOM),
    ] {
        assert_eq!(encrypt(iv, generator), CKR_MECHANISM_PARAM_INVALID);
    }
}

#[test]
fn message_signatures_verify_with_both_interfaces() {
    let _service = Service::start();
    let session = user_session();
    let p256: &[u8] = &[6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7];
    let curve = [attribute(CKA_EC_PARAMS, p256)];
    let (public, private) = generate_pair(session, CKM_EC_KEY_PAIR_GEN, &curve);
    let ck_mechanism = &mut mechanism(CKM_ECDSA_SHA256, &[] as &[u8]);
    let messages: [&[u8]; 2] = [b"one", b"another"];

    assert_eq!(
        unsafe { C_MessageSignInit(session, ck_mechanism, private) },
        CKR_OK
    );
    let signatures = messages.map(|message| {
        let (data, length) = raw_parts(message);
        let signed = read_output(|out, out_length| unsafe {
            C_SignMessage(session, null_mut(), 0, data, length, out, out_length)
        });
        signed.unwrap()
    });
    // Sign the second message again, in two parts.
    let initialized = unsafe { C_SignMessageBegin(session, null_mut(), 0) };
    assert_eq!(initialized, CKR_OK);
    let ((first, first_length), (last, last_length)) = (raw_parts(b"ano"), raw_parts(b"ther"));
    let next = unsafe {
        C_SignMessageNext(
            session,
            null_mut(),
            0,
            first,
            first_length,
            null_mut(),
            null_mut(),
        )
    };
    assert_eq!(next, CKR_OK);
    let in_parts = read_output(|out, out_length| unsafe {
        C_SignMessageNext(session, null_mut(), 0, last, last_length, out, out_length)
    });
    assert_eq!(unsafe { C_MessageSignFinal(session) }, CKR_OK);

    assert_eq!(
        unsafe { C_MessageVerifyInit(session, ck_mechanism, public) },
        CKR_OK
    );
    let verify = |message: &[u8], signature: &[u8]| {
        let ((data, length), (signature, size)) = (raw_parts(message), raw_parts(signature));
        unsafe { C_VerifyMessage(session, null_mut(), 0, data, length, signature, size) }
    };
    assert_eq!(verify(messages[0], &signatures[0]), CKR_OK);
    assert_eq!(verify(messages[0], &signatures[1]), CKR_SIGNATURE_INVALID);
    assert_eq!(verify(messages[1], &in_parts.unwrap()), CKR_OK);
    assert_eq!(unsafe { C_MessageVerifyFinal(session) }, CKR_OK);

    for (message, expected) in [(messages[1], CKR_OK), (messages[0], CKR_SIGNATURE_INVALID)] {
        let ((signature, size), (data, length)) = (raw_parts(&signatures[1]), raw_parts(message));
        let mut begin = || unsafe {
            C_VerifySignatureInit(session, &mut *ck_mechanism, public, signature, size)
        };
        assert_eq!(begin(), CKR_OK);
        assert_eq!(
            unsafe { C_VerifySignature(session, data, length) },
            expected
        );
        assert_eq!(begin(), CKR_OK);
        let updated = unsafe { C_VerifySignatureUpdate(session, data, length) };
        assert_eq!(updated, CKR_OK);
        assert_eq!(unsafe { C_VerifySignatureFinal(session) }, expected);
    }
}
