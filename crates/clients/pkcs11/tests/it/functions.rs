//! The return values that the standard specifies for calls out of order and for bad arguments.

use std::ptr::null_mut;

use cryptoki_sys::*;
use strongroom_pkcs11::*;

use crate::support::{
    Service, attribute, find, generate_aes, log_in, mechanism, open, output_attribute, raw_parts,
    read_output, user_session,
};

const TRUE: CK_BBOOL = CK_TRUE;

#[test]
fn only_the_function_lists_work_before_initialization() {
    let _lock = crate::support::lock_library();
    let mut list = null_mut();
    assert_eq!(unsafe { C_GetFunctionList(&mut list) }, CKR_OK);
    let list = unsafe { &*list };
    assert_eq!((list.version.major, list.version.minor), (2, 40));
    let mut count = 0;
    let slots = unsafe { list.C_GetSlotList.unwrap()(0, null_mut(), &mut count) };
    assert_eq!(slots, CKR_CRYPTOKI_NOT_INITIALIZED);
    assert_eq!(
        unsafe { C_Finalize(null_mut()) },
        CKR_CRYPTOKI_NOT_INITIALIZED
    );
    assert_eq!(unsafe { C_GetFunctionList(null_mut()) }, CKR_ARGUMENTS_BAD);

    let mut interface = null_mut();
    let get = |name: *const u8, version: *mut CK_VERSION, interface: &mut _, flags| unsafe {
        C_GetInterface(name.cast_mut(), version, interface, flags)
    };
    let newest = get(null_mut(), null_mut(), &mut interface, 0);
    assert_eq!(newest, CKR_OK);
    let mut version = CK_VERSION { major: 3, minor: 0 };
    let name = c"PKCS 11".to_bytes_with_nul().as_ptr();
    assert_eq!(get(name, &mut version, &mut interface, 0), CKR_OK);
    let functions = unsafe { &*(*interface).pFunctionList.cast::<CK_FUNCTION_LIST_3_0>() };
    assert_eq!(functions.version.major, 3);
    assert!(functions.C_LoginUser.is_some());
    let other = c"Vendor NSS FIPS Interface".to_bytes_with_nul().as_ptr();
    let rv = get(other, null_mut(), &mut interface, 0);
    assert_eq!(rv, CKR_ARGUMENTS_BAD);
    let safe = get(name, null_mut(), &mut interface, CKF_INTERFACE_FORK_SAFE);
    assert_eq!(safe, CKR_ARGUMENTS_BAD);
}

#[test]
fn get_info_reports_the_version_of_its_interface() {
    let _service = Service::start();
    for (major, minor) in [(2, 40), (3, 0), (3, 2)] {
        let (mut version, mut interface) = (CK_VERSION { major, minor }, null_mut());
        let rv = unsafe { C_GetInterface(null_mut(), &mut version, &mut interface, 0) };
        assert_eq!(rv, CKR_OK);
        // Every list begins like that of version 2.40.
        let list = unsafe { &*(*interface).pFunctionList.cast::<CK_FUNCTION_LIST>() };
        let get_info = list.C_GetInfo.unwrap();
        let mut info = unsafe { std::mem::zeroed::<CK_INFO>() };
        assert_eq!(unsafe { get_info(&mut info) }, CKR_OK);
        for found in [list.version, info.cryptokiVersion] {
            assert_eq!((found.major, found.minor), (major, minor));
        }
        assert!(info.manufacturerID.starts_with(b"Strongroom "));
        assert_eq!(unsafe { get_info(null_mut()) }, CKR_ARGUMENTS_BAD);
    }
    assert_eq!(unsafe { C_Finalize(null_mut()) }, CKR_OK);
}

#[test]
fn sessions_and_logins_follow_the_state_model() {
    let _service = Service::start();
    assert_eq!(
        unsafe { C_Initialize(null_mut()) },
        CKR_CRYPTOKI_ALREADY_INITIALIZED
    );
    let mut session = 0;
    let parallel = unsafe { C_OpenSession(0, 0, null_mut(), None, &mut session) };
    assert_eq!(parallel, CKR_SESSION_PARALLEL_NOT_SUPPORTED);
    let flags = CKF_SERIAL_SESSION | CKF_ASYNC_SESSION;
    let asynchronous = unsafe { C_OpenSession(0, flags, null_mut(), None, &mut session) };
    assert_eq!(asynchronous, CKR_SESSION_ASYNC_NOT_SUPPORTED);
    let flags = CKF_SERIAL_SESSION;
    let no_slot = unsafe { C_OpenSession(9, flags, null_mut(), None, &mut session) };
    assert_eq!(no_slot, CKR_SLOT_ID_INVALID);

    let (reading, writing) = (open(0), open(CKF_RW_SESSION));
    assert_eq!(
        log_in(reading, CKU_SO, "admin-password"),
        CKR_SESSION_READ_ONLY_EXISTS
    );
    assert_eq!(log_in(reading, CKU_USER, "12345"), CKR_PIN_INCORRECT);
    assert_eq!(log_in(reading, 7, "1234"), CKR_USER_TYPE_INVALID);
    assert_eq!(unsafe { C_Logout(reading) }, CKR_USER_NOT_LOGGED_IN);
    assert_eq!(generate_aes(writing, &[]), Err(CKR_USER_NOT_LOGGED_IN));
    assert_eq!(log_in(reading, CKU_USER, "user:1234"), CKR_OK);
    assert_eq!(
        log_in(writing, CKU_USER, "1234"),
        CKR_USER_ALREADY_LOGGED_IN
    );
    assert_eq!(
        log_in(writing, CKU_SO, "1234"),
        CKR_USER_ANOTHER_ALREADY_LOGGED_IN
    );

    let token = [attribute(CKA_TOKEN, &TRUE)];
    assert_eq!(generate_aes(reading, &token), Err(CKR_SESSION_READ_ONLY));
    assert!(
        generate_aes(reading, &[]).is_ok(),
        "a session object is allowed"
    );
    let mut info = unsafe { std::mem::zeroed::<CK_SESSION_INFO>() };
    assert_eq!(unsafe { C_GetSessionInfo(writing, &mut info) }, CKR_OK);
    assert_eq!(info.state, CKS_RW_USER_FUNCTIONS);
    assert_eq!(unsafe { C_CloseSession(reading) }, CKR_OK);
    assert_eq!(
        unsafe { C_CloseSession(reading) },
        CKR_SESSION_HANDLE_INVALID
    );
    assert!(
        find(writing, &[]).is_empty(),
        "session objects are destroyed"
    );
    assert_eq!(unsafe { C_CloseAllSessions(0) }, CKR_OK);
    let again = open(0);
    assert_eq!(unsafe { C_Logout(again) }, CKR_USER_NOT_LOGGED_IN);
    assert_eq!(unsafe { C_Finalize(null_mut()) }, CKR_OK);
}

#[test]
fn each_attribute_has_its_own_result() {
    let _service = Service::start();
    let session = user_session();
    let (label, id) = (b"a key".as_slice(), [1_u8, 2]);
    let named = [attribute(CKA_LABEL, label), attribute(CKA_ID, &id)];
    let key = generate_aes(session, &named).unwrap();
    assert_eq!(find(session, &named), [key]);
    assert!(find(session, &[attribute(CKA_LABEL, b"other".as_slice())]).is_empty());

    let (mut buffer, mut class, mut small) = ([0_u8; 16], 0 as CK_ULONG, [0_u8; 1]);
    let mut template = [
        output_attribute(CKA_LABEL, &mut buffer),
        output_attribute(CKA_CLASS, &mut class),
        output_attribute(CKA_ID, &mut small),
        output_attribute(CKA_MODULUS, &mut small),
    ];
    let read = unsafe { C_GetAttributeValue(session, key, template.as_mut_ptr(), 4) };
    assert_eq!(read, CKR_ATTRIBUTE_TYPE_INVALID);
    assert_eq!((&buffer[..5], template[0].ulValueLen), (label, 5));
    assert_eq!(class, CKO_SECRET_KEY);
    assert_eq!(template[2].ulValueLen, CK_UNAVAILABLE_INFORMATION);
    assert_eq!(template[3].ulValueLen, CK_UNAVAILABLE_INFORMATION);
    let read = unsafe { C_GetAttributeValue(session, key, &mut template[2], 1) };
    assert_eq!(read, CKR_BUFFER_TOO_SMALL);

    let token = generate_aes(session, &[attribute(CKA_TOKEN, &TRUE)]).unwrap();
    let mut value = output_attribute(CKA_VALUE, &mut buffer);
    let read = unsafe { C_GetAttributeValue(session, token, &mut value, 1) };
    assert_eq!(read, CKR_ATTRIBUTE_SENSITIVE);
    let read = unsafe { C_GetAttributeValue(session, 12345, &mut value, 1) };
    assert_eq!(read, CKR_OBJECT_HANDLE_INVALID);
    let mut wrong = attribute(CKA_CLASS, &small);
    let changed = unsafe { C_SetAttributeValue(session, key, &mut wrong, 1) };
    assert_eq!(changed, CKR_ATTRIBUTE_VALUE_INVALID);
}

#[test]
fn a_small_buffer_leaves_the_operation_active() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let mut ecb = mechanism(CKM_AES_ECB, &[] as &[u8]);
    assert_eq!(unsafe { C_EncryptInit(session, &mut ecb, key) }, CKR_OK);
    let active = unsafe { C_EncryptInit(session, &mut ecb, key) };
    assert_eq!(active, CKR_OPERATION_ACTIVE);
    let (data, length) = raw_parts(&[0; 32]);
    let (mut out, mut out_length) = ([0; 32], 31);
    let encrypt = |out: &mut [u8; 32], out_length: &mut CK_ULONG| unsafe {
        C_Encrypt(session, data, length, out.as_mut_ptr(), out_length)
    };
    assert_eq!(encrypt(&mut out, &mut out_length), CKR_BUFFER_TOO_SMALL);
    assert_eq!(out_length, 32);
    assert_eq!(encrypt(&mut out, &mut out_length), CKR_OK);
    assert_eq!(
        encrypt(&mut out, &mut out_length),
        CKR_OPERATION_NOT_INITIALIZED
    );
    assert_eq!(out[..16], out[16..]);
}

#[test]
fn a_child_of_fork_must_initialize_again() {
    let _service = Service::start();
    let session = user_session();
    let parent = std::process::id();
    // The child acts like a forked worker process of a server.
    let child = unsafe { fork() };
    if child == 0 {
        let mut info = unsafe { std::mem::zeroed::<CK_SESSION_INFO>() };
        let before = unsafe { C_GetSessionInfo(session, &mut info) };
        let initialized = unsafe { C_Initialize(null_mut()) };
        let again = open(CKF_RW_SESSION);
        let logged_in = log_in(again, CKU_USER, "1234");
        let is_right = before == CKR_CRYPTOKI_NOT_INITIALIZED
            && (initialized, logged_in) == (CKR_OK, CKR_OK)
            && generate_aes(again, &[]).is_ok();
        unsafe { _exit(i32::from(!is_right)) };
    }
    let mut status = -1;
    assert_eq!(unsafe { waitpid(child, &mut status, 0) }, child);
    assert_eq!((status, std::process::id()), (0, parent));
    assert!(
        generate_aes(session, &[]).is_ok(),
        "the parent is unaffected"
    );
}

unsafe extern "C" {
    fn fork() -> i32;
    fn waitpid(child: i32, status: *mut i32, options: i32) -> i32;
    fn _exit(status: i32) -> !;
}

#[test]
fn session_objects_are_destroyed_on_close_even_after_logout() {
    let _service = Service::start();
    let (first, second) = (user_session(), open(CKF_RW_SESSION));
    let (class, public, label) = (CKO_DATA, CK_FALSE, b"of a session".as_slice());
    let mut template = [
        attribute(CKA_CLASS, &class),
        attribute(CKA_PRIVATE, &public),
        attribute(CKA_LABEL, label),
    ];
    let mut object = 0;
    let created = unsafe { C_CreateObject(first, template.as_mut_ptr(), 3, &mut object) };
    assert_eq!(created, CKR_OK);
    assert_eq!(unsafe { C_Logout(first) }, CKR_OK);
    assert_eq!(find(second, &template), [object]);
    assert_eq!(unsafe { C_CloseSession(first) }, CKR_OK);
    assert!(find(second, &template).is_empty());
}

#[test]
fn a_length_query_never_reports_zero() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let iv = [1_u8; 16];
    let mut ck_mechanism = mechanism(CKM_AES_CBC, &iv);
    assert_eq!(
        unsafe { C_EncryptInit(session, &mut ck_mechanism, key) },
        CKR_OK
    );
    // Half a block produces no output. Some applications allocate exactly the reported length, and
    // for zero they would pass a null buffer, which is another length query.
    let (half, length) = raw_parts(&[7; 8]);
    for expected in [0, 16] {
        let mut out_length = 0;
        let asked = unsafe { C_EncryptUpdate(session, half, length, null_mut(), &mut out_length) };
        assert_eq!(asked, CKR_OK);
        let mut out = vec![0; usize::try_from(out_length).unwrap()];
        assert!(!out.is_empty());
        let updated =
            unsafe { C_EncryptUpdate(session, half, length, out.as_mut_ptr(), &mut out_length) };
        assert_eq!((updated, out_length), (CKR_OK, expected));
    }
}

#[test]
fn a_null_pin_is_not_a_login_attempt() {
    let _service = Service::start();
    let session = open(CKF_RW_SESSION);
    for _ in 0..6 {
        let rv = unsafe { C_Login(session, CKU_USER, null_mut(), 0) };
        assert_eq!(rv, CKR_ARGUMENTS_BAD);
    }
    assert_eq!(
        log_in(session, CKU_USER, "\u{1}\u{2}\u{3}\u{4}"),
        CKR_PIN_INCORRECT
    );
    assert_eq!(log_in(session, CKU_USER, "1234"), CKR_OK);
}

/// A function with one input and one output buffer.
type DataFunction = unsafe extern "C" fn(
    CK_SESSION_HANDLE,
    *mut CK_BYTE,
    CK_ULONG,
    *mut CK_BYTE,
    *mut CK_ULONG,
) -> CK_RV;

fn call_with(
    call: DataFunction,
    session: CK_SESSION_HANDLE,
    data: &[u8],
) -> Result<Vec<u8>, CK_RV> {
    let (data, length) = raw_parts(data);
    read_output(|out, out_length| unsafe { call(session, data, length, out, out_length) })
}

#[test]
fn dual_function_operations_digest_the_plaintext() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let (mut cbc, mut sha256) = (
        mechanism(CKM_AES_CBC, &[3_u8; 16]),
        mechanism(CKM_SHA256, &[] as &[u8]),
    );
    let (plain, digest) = ([7; 32], || {
        read_output(|out, length| unsafe { C_DigestFinal(session, out, length) })
    });
    assert_eq!(unsafe { C_EncryptInit(session, &mut cbc, key) }, CKR_OK);
    let without_digest = call_with(C_DigestEncryptUpdate, session, &plain);
    assert_eq!(without_digest, Err(CKR_OPERATION_NOT_INITIALIZED));
    assert_eq!(unsafe { C_DigestInit(session, &mut sha256) }, CKR_OK);
    let encrypted = call_with(C_DigestEncryptUpdate, session, &plain).unwrap();
    let of_plain = digest().unwrap();

    assert_eq!(unsafe { C_DecryptInit(session, &mut cbc, key) }, CKR_OK);
    assert_eq!(unsafe { C_DigestInit(session, &mut sha256) }, CKR_OK);
    let decrypted = call_with(C_DecryptDigestUpdate, session, &encrypted);
    assert_eq!(decrypted, Ok(plain.to_vec()));
    assert_eq!(digest(), Ok(of_plain.clone()));
    assert_eq!(unsafe { C_DigestInit(session, &mut sha256) }, CKR_OK);
    assert_eq!(call_with(C_Digest, session, &plain), Ok(of_plain));
}

#[test]
fn verify_recover_returns_the_signed_data() {
    let _service = Service::start();
    let session = user_session();
    let (bits, exponent): (CK_ULONG, _) = (2048, [1_u8, 0, 1]);
    let mut public = [
        attribute(CKA_MODULUS_BITS, &bits),
        attribute(CKA_PUBLIC_EXPONENT, &exponent),
        attribute(CKA_VERIFY_RECOVER, &TRUE),
    ];
    let mut private = [attribute(CKA_SIGN_RECOVER, &TRUE)];
    let (mut generate, mut pkcs) = (
        mechanism(CKM_RSA_PKCS_KEY_PAIR_GEN, &[] as &[u8]),
        mechanism(CKM_RSA_PKCS, &[] as &[u8]),
    );
    let mut keys = [0; 2];
    let created = unsafe {
        let [verifies, signs] = &mut keys;
        C_GenerateKeyPair(
            session,
            &mut generate,
            public.as_mut_ptr(),
            3,
            private.as_mut_ptr(),
            1,
            verifies,
            signs,
        )
    };
    assert_eq!(created, CKR_OK);
    let begin = |mechanism: &mut _| unsafe { C_SignRecoverInit(session, mechanism, keys[1]) };
    let mut hashed = mechanism(CKM_SHA256_RSA_PKCS, &[] as &[u8]);
    assert_eq!(begin(&mut hashed), CKR_MECHANISM_INVALID);
    assert_eq!(begin(&mut pkcs), CKR_OK);
    let signature = call_with(C_SignRecover, session, b"a text").unwrap();
    let recover = |signature: &[u8]| {
        let initialized = unsafe { C_VerifyRecoverInit(session, &mut pkcs.clone(), keys[0]) };
        assert_eq!(initialized, CKR_OK);
        call_with(C_VerifyRecover, session, signature)
    };
    assert_eq!(recover(&signature), Ok(b"a text".to_vec()));
    let mut changed = signature.clone();
    changed[200] ^= 1;
    assert_eq!(recover(&changed), Err(CKR_SIGNATURE_INVALID));
    assert_eq!(recover(&signature[1..]), Err(CKR_SIGNATURE_LEN_RANGE));

    let off: CK_BBOOL = CK_FALSE;
    let mut recovery_only = attribute(CKA_SIGN, &off);
    let modified = unsafe { C_SetAttributeValue(session, keys[1], &mut recovery_only, 1) };
    assert_eq!(modified, CKR_OK);
    assert_eq!(begin(&mut pkcs.clone()), CKR_KEY_FUNCTION_NOT_PERMITTED);
}

#[test]
fn init_token_resets_a_development_token() {
    let _service = Service::start();
    let session = user_session();
    for _ in 0..5 {
        generate_aes(session, &[attribute(CKA_TOKEN, &TRUE)]).unwrap();
    }
    let label = *b"tests                           ";
    let init = |pin: &str| {
        let (pin, length) = raw_parts(pin.as_bytes());
        unsafe { C_InitToken(0, pin, length, label.as_ptr().cast_mut()) }
    };
    assert_eq!(init("1234"), CKR_SESSION_EXISTS);
    assert_eq!(unsafe { C_CloseAllSessions(0) }, CKR_OK);
    assert_eq!(init("wrong"), CKR_PIN_INCORRECT);
    assert_eq!(init("admin-password"), CKR_OK);
    let mut info = unsafe { std::mem::zeroed::<CK_TOKEN_INFO>() };
    assert_eq!(unsafe { C_GetTokenInfo(0, &mut info) }, CKR_OK);
    assert_eq!(info.label, label);
    let session = open(CKF_RW_SESSION);
    assert_eq!(log_in(session, CKU_USER, "1234"), CKR_PIN_INCORRECT);
    assert_eq!(log_in(session, CKU_SO, "admin-password"), CKR_OK);
    let (pin, length) = raw_parts(b"4321");
    assert_eq!(unsafe { C_InitPIN(session, pin, length) }, CKR_OK);
    assert_eq!(unsafe { C_Logout(session) }, CKR_OK);
    assert_eq!(log_in(session, CKU_USER, "4321"), CKR_OK);
    assert!(find(session, &[]).is_empty());
}

#[test]
fn profiles_are_found_only_by_their_class() {
    let _service = Service::start();
    let session = user_session();
    let (class, profile) = (CKO_PROFILE, CKP_BASELINE_PROVIDER);
    assert_eq!(find(session, &[attribute(CKA_CLASS, &class)]).len(), 2);
    let found = find(
        session,
        &[
            attribute(CKA_CLASS, &class),
            attribute(CKA_PROFILE_ID, &profile),
        ],
    );
    let mut profile_id: CK_ULONG = 0;
    let mut template = output_attribute(CKA_PROFILE_ID, &mut profile_id);
    let read = unsafe { C_GetAttributeValue(session, found[0], &mut template, 1) };
    assert_eq!((read, profile_id), (CKR_OK, CKP_BASELINE_PROVIDER));
    assert!(find(session, &[]).is_empty());
}

#[test]
fn a_null_array_counts_matches_without_consuming_them() {
    let _service = Service::start();
    let session = user_session();
    let keys = [(); 3].map(|()| generate_aes(session, &[]).unwrap());
    assert_eq!(unsafe { C_FindObjectsInit(session, null_mut(), 0) }, CKR_OK);
    let next = |out: *mut CK_OBJECT_HANDLE, count_max| {
        let mut count = 0;
        assert_eq!(
            unsafe { C_FindObjects(session, out, count_max, &mut count) },
            CKR_OK
        );
        count
    };
    assert_eq!((next(null_mut(), 2), next(null_mut(), 9)), (2, 3));
    let mut found = [0; 3];
    assert_eq!(next(found.as_mut_ptr(), 3), 3);
    assert!(keys.iter().all(|key| found.contains(key)));
    assert_eq!(next(null_mut(), 9), 0);
}
