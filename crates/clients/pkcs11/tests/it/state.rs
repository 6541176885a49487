//! State in the library that must follow changes in the HSM.

use std::ptr::null_mut;

use cryptoki_sys::*;
use strongroom_pkcs11::*;

use crate::mechanisms::generate_pair;
use crate::support::{
    Service, attribute, find, generate_aes, log_in, mechanism, open, raw_parts, read_output,
    user_session,
};

const NONE: &[u8] = &[];

#[test]
fn many_sessions_can_encrypt_with_a_key_that_cannot_decrypt() {
    let _service = Service::start();
    let template = [
        attribute(CKA_DECRYPT, &CK_FALSE),
        attribute(CKA_UNWRAP, &CK_FALSE),
    ];
    let key = generate_aes(user_session(), &template).unwrap();
    let mut iv = [0_u8; 12];
    let generated_iv = CK_GCM_PARAMS {
        pIv: iv.as_mut_ptr(),
        ulIvLen: 12,
        ulIvBits: 0,
        pAAD: null_mut(),
        ulAADLen: 0,
        ulTagBits: 128,
    };
    for mut cipher in [
        mechanism(CKM_AES_CBC_PAD, &[1_u8; 16]),
        mechanism(CKM_AES_GCM, &generated_iv),
    ] {
        let sessions: Vec<_> = (0..80).map(|_| open(0)).collect();
        for &session in &sessions {
            assert_eq!(unsafe { C_EncryptInit(session, &mut cipher, key) }, CKR_OK);
        }
        let (data, length) = raw_parts(b"data");
        for session in sessions {
            read_output(|out, size| unsafe { C_Encrypt(session, data, length, out, size) })
                .unwrap();
        }
    }
}

#[test]
fn operations_end_with_their_public_key() {
    let _service = Service::start();
    let session = user_session();
    let bits: CK_ULONG = 2048;
    let template = [attribute(CKA_MODULUS_BITS, &bits)];
    let (public, private) = generate_pair(session, CKM_RSA_PKCS_KEY_PAIR_GEN, &template);
    let rsa = &mut mechanism(CKM_RSA_PKCS, NONE);
    let (data, length) = raw_parts(b"data");
    assert_eq!(unsafe { C_SignInit(session, rsa, private) }, CKR_OK);
    let signature = read_output(|out, size| unsafe { C_Sign(session, data, length, out, size) });
    let signature = signature.unwrap();
    let (signature, size) = raw_parts(&signature);
    for init in [
        C_MessageVerifyInit,
        C_VerifyInit,
        C_VerifyRecoverInit,
        C_EncryptInit,
    ] {
        assert_eq!(unsafe { init(session, rsa, public) }, CKR_OK);
    }
    let verify_message =
        || unsafe { C_VerifyMessage(session, null_mut(), 0, data, length, signature, size) };
    assert_eq!(verify_message(), CKR_OK);

    assert_eq!(unsafe { C_DestroyObject(open(0), public) }, CKR_OK);
    assert_eq!(verify_message(), CKR_KEY_HANDLE_INVALID);
    let verified = unsafe { C_Verify(session, data, length, signature, size) };
    assert_eq!(verified, CKR_KEY_HANDLE_INVALID);
    let recovered =
        read_output(|out, n| unsafe { C_VerifyRecover(session, signature, size, out, n) });
    assert_eq!(recovered, Err(CKR_KEY_HANDLE_INVALID));
    let encrypted = read_output(|out, n| unsafe { C_Encrypt(session, data, length, out, n) });
    assert_eq!(encrypted, Err(CKR_KEY_HANDLE_INVALID));
}

#[test]
fn a_search_returns_no_private_objects_after_logout() {
    let _service = Service::start();
    let session = user_session();
    generate_aes(session, &[attribute(CKA_TOKEN, &CK_TRUE)]).unwrap();
    let mut template = [
        attribute(CKA_CLASS, &CKO_DATA),
        attribute(CKA_PRIVATE, &CK_FALSE),
    ];
    let mut public = 0;
    let created = unsafe { C_CreateObject(session, template.as_mut_ptr(), 2, &mut public) };
    assert_eq!(created, CKR_OK);
    assert_eq!(find(session, &[]).len(), 2);

    assert_eq!(unsafe { C_FindObjectsInit(session, null_mut(), 0) }, CKR_OK);
    assert_eq!(unsafe { C_Logout(session) }, CKR_OK);
    let (mut found, mut count) = ([0; 2], 0);
    let rv = unsafe { C_FindObjects(session, found.as_mut_ptr(), 2, &mut count) };
    assert_eq!((rv, count, found[0]), (CKR_OK, 1, public));
}

#[test]
fn the_token_is_absent_after_its_hsm_has_stopped() {
    fn is_listed() -> bool {
        let mut count = 0;
        assert_eq!(
            unsafe { C_GetSlotList(CK_TRUE, null_mut(), &mut count) },
            CKR_OK
        );
        count == 1
    }
    fn is_flagged() -> bool {
        let mut info = unsafe { std::mem::zeroed::<CK_SLOT_INFO>() };
        assert_eq!(unsafe { C_GetSlotInfo(0, &mut info) }, CKR_OK);
        info.flags & CKF_TOKEN_PRESENT != 0
    }
    for is_present in [is_listed, is_flagged] {
        let mut service = Service::start();
        assert!(is_present());
        service.stop();
        assert!(!is_present());
    }
}

#[test]
fn a_new_pin_cannot_name_another_user() {
    let _service = Service::start();
    let session = user_session();
    let set_pin = |old: &[u8], new: &[u8]| {
        let ((old, old_length), (new, new_length)) = (raw_parts(old), raw_parts(new));
        unsafe { C_SetPIN(session, old, old_length, new, new_length) }
    };
    assert_eq!(set_pin(b"1234", b"pass:word1234"), CKR_PIN_INVALID);
    assert_eq!(set_pin(b"1234", b"User:pass:word"), CKR_OK);
    assert_eq!(unsafe { C_Logout(session) }, CKR_OK);
    assert_eq!(log_in(session, CKU_USER, "user:pass:word"), CKR_OK);
}
