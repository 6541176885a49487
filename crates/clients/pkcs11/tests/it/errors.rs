//! Which call reports an error, with which value, and which operations it terminates.

use std::ptr::null_mut;

use cryptoki_sys::*;
use strongroom_pkcs11::*;

use crate::mechanisms::generate_pair;
use crate::support::{
    Service, attribute, find, generate_aes, mechanism, raw_parts, read_output, user_session,
};

const NONE: &[u8] = &[];

#[test]
fn bad_arguments_terminate_both_operations_of_a_dual_function() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let (ecb, sha256) = (
        &mut mechanism(CKM_AES_ECB, NONE),
        &mut mechanism(CKM_SHA256, NONE),
    );
    for _ in 0..2 {
        assert_eq!(unsafe { C_EncryptInit(session, ecb, key) }, CKR_OK);
        assert_eq!(unsafe { C_DigestInit(session, sha256) }, CKR_OK);
        let rv = unsafe { C_DigestEncryptUpdate(session, null_mut(), 0, null_mut(), null_mut()) };
        assert_eq!(rv, CKR_ARGUMENTS_BAD);
    }
}

#[test]
fn bad_arguments_terminate_only_the_current_message() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let cmac = &mut mechanism(CKM_AES_CMAC, NONE);
    assert_eq!(unsafe { C_MessageSignInit(session, cmac, key) }, CKR_OK);
    let null = null_mut();
    for (parameter, data, expected) in [
        (0, 5, CKR_ARGUMENTS_BAD),
        (5, 0, CKR_MECHANISM_PARAM_INVALID),
        (0, 0, CKR_OK),
    ] {
        assert_eq!(
            unsafe { C_SignMessageBegin(session, null_mut(), 0) },
            CKR_OK
        );
        let rv = unsafe {
            C_SignMessageNext(session, null_mut(), parameter, null, data, null, null_mut())
        };
        assert_eq!(rv, expected);
    }
}

#[test]
fn init_refuses_invalid_parameters() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let context = CK_SIGN_ADDITIONAL_CONTEXT {
        hedgeVariant: 7,
        pContext: null_mut(),
        ulContextLen: 0,
    };
    let null_iv = CK_MECHANISM {
        mechanism: CKM_AES_CBC,
        pParameter: null_mut(),
        ulParameterLen: 16,
    };
    for rv in [
        unsafe { C_VerifyInit(session, &mut mechanism(CKM_ML_DSA, &context), key) },
        unsafe { C_MessageEncryptInit(session, &mut mechanism(CKM_AES_GCM, b"abc"), key) },
        unsafe { C_EncryptInit(session, &mut { null_iv }, key) },
    ] {
        assert_eq!(rv, CKR_MECHANISM_PARAM_INVALID);
    }
}

#[test]
fn init_applies_the_key_protection_rules() {
    let _service = Service::start();
    let session = user_session();
    let protective = [attribute(CKA_EXTRACTABLE, &CK_FALSE)];
    let key = generate_aes(session, &[attribute(CKA_DERIVE_TEMPLATE, &protective)]).unwrap();
    let counter = CK_AES_CTR_PARAMS {
        ulCounterBits: 128,
        cb: [0; 16],
    };
    for rv in [
        unsafe { C_SignInit(session, &mut mechanism(CKM_AES_CMAC, NONE), key) },
        unsafe { C_EncryptInit(session, &mut mechanism(CKM_AES_CTR, &counter), key) },
        unsafe { C_DecryptInit(session, &mut mechanism(CKM_AES_CTR, &counter), key) },
    ] {
        assert_eq!(rv, CKR_MECHANISM_INVALID);
    }
}

#[test]
fn impossible_ciphertext_lengths_are_out_of_range() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    for (mut cipher, length) in [
        (mechanism(CKM_AES_CBC_PAD, &[0_u8; 16]), 0),
        (mechanism(CKM_AES_KEY_WRAP, NONE), 15),
        (mechanism(CKM_AES_KEY_WRAP_KWP, NONE), 17),
    ] {
        let (data, _) = raw_parts(&[0; 32]);
        assert_eq!(unsafe { C_DecryptInit(session, &mut cipher, key) }, CKR_OK);
        let result =
            read_output(|out, size| unsafe { C_Decrypt(session, data, length, out, size) });
        assert_eq!(result, Err(CKR_ENCRYPTED_DATA_LEN_RANGE));
    }
}

#[test]
fn single_part_mechanisms_have_no_final_call() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let key_wrap = &mut mechanism(CKM_AES_KEY_WRAP, NONE);
    assert_eq!(unsafe { C_EncryptInit(session, key_wrap, key) }, CKR_OK);
    let result = read_output(|out, size| unsafe { C_EncryptFinal(session, out, size) });
    assert_eq!(result, Err(CKR_FUNCTION_NOT_SUPPORTED));
}

#[test]
fn encapsulation_creates_no_key_whose_handle_it_cannot_return() {
    let _service = Service::start();
    let session = user_session();
    let parameter_set = [attribute(CKA_PARAMETER_SET, &CKP_ML_KEM_768)];
    let (public, _) = generate_pair(session, CKM_ML_KEM_KEY_PAIR_GEN, &parameter_set);
    let mut template = [
        attribute(CKA_CLASS, &CKO_SECRET_KEY),
        attribute(CKA_KEY_TYPE, &CKK_AES),
    ];
    let (kem, start) = (&mut mechanism(CKM_ML_KEM, NONE), template.as_mut_ptr());
    let (mut ciphertext, mut length) = ([0; 1088], 1088);
    let out = ciphertext.as_mut_ptr();
    let rv =
        unsafe { C_EncapsulateKey(session, kem, public, start, 2, out, &mut length, null_mut()) };
    assert_eq!(rv, CKR_ARGUMENTS_BAD);
    assert!(find(session, &template).is_empty());
}
