//! End-to-end tests of mechanisms, both those that run in the HSM and those that run in the
//! library.

use std::ptr::null_mut;

use cryptoki_sys::*;
use strongroom_pkcs11::*;

use crate::support::{
    Service, attribute, generate_aes, mechanism, raw_parts, read_output, user_session,
};

const TRUE: CK_BBOOL = CK_TRUE;

pub(crate) fn generate_pair(
    session: CK_SESSION_HANDLE,
    number: CK_MECHANISM_TYPE,
    public: &[CK_ATTRIBUTE],
) -> (CK_OBJECT_HANDLE, CK_OBJECT_HANDLE) {
    let (mut public, mut private) = (public.to_vec(), [attribute(CKA_PRIVATE, &TRUE)]);
    let mut ck_mechanism = mechanism(number, &[] as &[u8]);
    let (mut public_key, mut private_key) = (0, 0);
    let created = unsafe {
        C_GenerateKeyPair(
            session,
            &mut ck_mechanism,
            public.as_mut_ptr(),
            public.len().try_into().unwrap(),
            private.as_mut_ptr(),
            1,
            &mut public_key,
            &mut private_key,
        )
    };
    assert_eq!(created, CKR_OK);
    (public_key, private_key)
}

/// Signs in one part and in two, and checks that each signature verifies only for `data`.
fn check_signatures(
    session: CK_SESSION_HANDLE,
    mut ck_mechanism: CK_MECHANISM,
    (verifying, signing): (CK_OBJECT_HANDLE, CK_OBJECT_HANDLE),
    data: &[u8],
) {
    let number = ck_mechanism.mechanism;
    let (start, length) = raw_parts(data);
    assert_eq!(
        unsafe { C_SignInit(session, &mut ck_mechanism, signing) },
        CKR_OK
    );
    let one =
        read_output(|out, out_length| unsafe { C_Sign(session, start, length, out, out_length) });
    let (first, second) = data.split_at(data.len() / 2);
    assert_eq!(
        unsafe { C_SignInit(session, &mut ck_mechanism, signing) },
        CKR_OK
    );
    for (start, length) in [raw_parts(first), raw_parts(second)] {
        let updated = unsafe { C_SignUpdate(session, start, length) };
        assert_eq!(updated, CKR_OK, "{number:#x}");
    }
    let two = read_output(|out, out_length| unsafe { C_SignFinal(session, out, out_length) });
    for signature in [one.unwrap(), two.unwrap()] {
        let verify = |data: &[u8], ck_mechanism: &mut CK_MECHANISM| {
            assert_eq!(
                unsafe { C_VerifyInit(session, ck_mechanism, verifying) },
                CKR_OK
            );
            let ((start, length), (signature, bytes)) = (raw_parts(data), raw_parts(&signature));
            unsafe { C_Verify(session, start, length, signature, bytes) }
        };
        assert_eq!(verify(data, &mut ck_mechanism), CKR_OK, "{number:#x}");
        let mut other = data.to_vec();
        other[0] ^= 1;
        assert_eq!(
            verify(&other, &mut ck_mechanism),
            CKR_SIGNATURE_INVALID,
            "{number:#x}"
        );
    }
}

#[test]
fn signatures_of_every_kind_verify() {
    let _service = Service::start();
    let session = user_session();
    let none: &[u8] = &[];
    let message = vec![5; 1000];
    let bits: CK_ULONG = 2048;
    let rsa = generate_pair(
        session,
        CKM_RSA_PKCS_KEY_PAIR_GEN,
        &[attribute(CKA_MODULUS_BITS, &bits)],
    );
    for number in [CKM_SHA1_RSA_PKCS, CKM_SHA256_RSA_PKCS, CKM_SHA512_RSA_PKCS] {
        check_signatures(session, mechanism(number, none), rsa, &message);
    }
    check_signatures(session, mechanism(CKM_RSA_PKCS, none), rsa, b"short");
    let pss = CK_RSA_PKCS_PSS_PARAMS {
        hashAlg: CKM_SHA384,
        mgf: CKG_MGF1_SHA384,
        sLen: 48,
    };
    check_signatures(
        session,
        mechanism(CKM_SHA384_RSA_PKCS_PSS, &pss),
        rsa,
        &message,
    );

    let p256: &[u8] = &[6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7];
    let ec = generate_pair(
        session,
        CKM_EC_KEY_PAIR_GEN,
        &[attribute(CKA_EC_PARAMS, p256)],
    );
    check_signatures(session, mechanism(CKM_ECDSA_SHA256, none), ec, &message);
    check_signatures(session, mechanism(CKM_ECDSA, none), ec, &[1; 32]);
    let edwards: &[u8] = b"\x13\x0cedwards25519";
    let edwards = [attribute(CKA_EC_PARAMS, edwards)];
    let edwards = generate_pair(session, CKM_EC_EDWARDS_KEY_PAIR_GEN, &edwards);
    check_signatures(session, mechanism(CKM_EDDSA, none), edwards, &message);
    let set = CKP_ML_DSA_65;
    let set = [attribute(CKA_PARAMETER_SET, &set)];
    let ml_dsa = generate_pair(session, CKM_ML_DSA_KEY_PAIR_GEN, &set);
    check_signatures(session, mechanism(CKM_ML_DSA, none), ml_dsa, &message);
    // A signature without a context does not verify with one.
    let sign = &mut mechanism(CKM_ML_DSA, none);
    assert_eq!(unsafe { C_SignInit(session, sign, ml_dsa.1) }, CKR_OK);
    let (start, length) = raw_parts(&message);
    let signature =
        read_output(|out, out_length| unsafe { C_Sign(session, start, length, out, out_length) });
    let signature = signature.unwrap();
    let context = raw_parts(b"other");
    let context = CK_SIGN_ADDITIONAL_CONTEXT {
        hedgeVariant: 0,
        pContext: context.0,
        ulContextLen: context.1,
    };
    let ck_mechanism = &mut mechanism(CKM_ML_DSA, &context);
    assert_eq!(
        unsafe { C_VerifyInit(session, ck_mechanism, ml_dsa.0) },
        CKR_OK
    );
    let (signature, bytes) = raw_parts(&signature);
    let verified = unsafe { C_Verify(session, start, length, signature, bytes) };
    assert_eq!(verified, CKR_SIGNATURE_INVALID);
    let with_context = |number| mechanism(number, &context);
    check_signatures(session, with_context(CKM_ML_DSA), ml_dsa, &message);
    let hashed = CKM_HASH_ML_DSA_SHA512;
    check_signatures(session, mechanism(hashed, none), ml_dsa, &message);
    check_signatures(session, with_context(hashed), ml_dsa, &message);
    let prehashed = CK_HASH_SIGN_ADDITIONAL_CONTEXT {
        hedgeVariant: CKH_HEDGE_REQUIRED,
        pContext: context.pContext,
        ulContextLen: context.ulContextLen,
        hash: CKM_SHA384,
    };
    let prehashed = mechanism(CKM_HASH_ML_DSA, &prehashed);
    check_signatures(session, prehashed, ml_dsa, &[7; 48]);
    // The HSM cannot sign deterministically.
    let deterministic = CK_SIGN_ADDITIONAL_CONTEXT {
        hedgeVariant: CKH_DETERMINISTIC_REQUIRED,
        ..context
    };
    let ck_mechanism = &mut mechanism(CKM_ML_DSA, &deterministic);
    assert_eq!(
        unsafe { C_SignInit(session, ck_mechanism, ml_dsa.1) },
        CKR_MECHANISM_PARAM_INVALID
    );
    // Verification accepts the parameter, because another signer may have.
    assert_eq!(
        unsafe { C_VerifyInit(session, ck_mechanism, ml_dsa.0) },
        CKR_OK
    );
    let verified = unsafe { C_Verify(session, start, length, signature, bytes) };
    assert_eq!(verified, CKR_SIGNATURE_INVALID);

    let aes = generate_aes(session, &[]).unwrap();
    let long = vec![9; 150_000];
    check_signatures(session, mechanism(CKM_AES_CMAC, none), (aes, aes), &long);
}

#[test]
fn aes_gives_the_same_result_in_one_part_and_in_many() {
    let _service = Service::start();
    let session = user_session();
    let key = generate_aes(session, &[]).unwrap();
    let (iv, gcm_iv, header) = ([1_u8; 16], [2_u8; 12], b"header");
    let gcm = CK_GCM_PARAMS {
        pIv: gcm_iv.as_ptr().cast_mut(),
        ulIvLen: 12,
        ulIvBits: 96,
        pAAD: header.as_ptr().cast_mut(),
        ulAADLen: 6,
        ulTagBits: 128,
    };
    let counter = CK_AES_CTR_PARAMS {
        ulCounterBits: 128,
        cb: [3; 16],
    };
    for length in [0_usize, 1, 16, 1000, 150_000] {
        let data = vec![7; length];
        for mut ck_mechanism in [
            mechanism(CKM_AES_CBC_PAD, &iv),
            mechanism(CKM_AES_GCM, &gcm),
            mechanism(CKM_AES_CTR, &counter),
        ] {
            let number = ck_mechanism.mechanism;
            let (start, count) = raw_parts(&data);
            assert_eq!(
                unsafe { C_EncryptInit(session, &mut ck_mechanism, key) },
                CKR_OK
            );
            let whole = read_output(|out, out_length| unsafe {
                C_Encrypt(session, start, count, out, out_length)
            })
            .unwrap();

            assert_eq!(
                unsafe { C_EncryptInit(session, &mut ck_mechanism, key) },
                CKR_OK
            );
            let mut parts = Vec::new();
            for part in data.chunks(999) {
                let (start, count) = raw_parts(part);
                let update = |out, out_length| unsafe {
                    C_EncryptUpdate(session, start, count, out, out_length)
                };
                parts.extend(read_output(update).unwrap());
            }
            parts.extend(
                read_output(|out, out_length| unsafe { C_EncryptFinal(session, out, out_length) })
                    .unwrap(),
            );
            assert!(parts == whole, "{number:#x} of {length}");

            assert_eq!(
                unsafe { C_DecryptInit(session, &mut ck_mechanism, key) },
                CKR_OK
            );
            let (start, count) = raw_parts(&whole);
            let decrypted = read_output(|out, out_length| unsafe {
                C_Decrypt(session, start, count, out, out_length)
            });
            assert!(decrypted.unwrap() == data, "{number:#x} of {length}");

            assert_eq!(
                unsafe { C_DecryptInit(session, &mut ck_mechanism, key) },
                CKR_OK
            );
            let mut parts = Vec::new();
            for part in whole.chunks(997) {
                let (start, count) = raw_parts(part);
                let update = |out, out_length| unsafe {
                    C_DecryptUpdate(session, start, count, out, out_length)
                };
                parts.extend(read_output(update).unwrap());
            }
            parts.extend(
                read_output(|out, out_length| unsafe { C_DecryptFinal(session, out, out_length) })
                    .unwrap(),
            );
            assert!(parts == data, "{number:#x} of {length}");
        }
    }
}

#[test]
fn digests_and_random_numbers() {
    let _service = Service::start();
    let session = user_session();
    let mut ck_mechanism = mechanism(CKM_SHA256, &[] as &[u8]);
    let (start, length) = raw_parts(b"abc");
    assert_eq!(unsafe { C_DigestInit(session, &mut ck_mechanism) }, CKR_OK);
    let digest =
        read_output(|out, out_length| unsafe { C_Digest(session, start, length, out, out_length) });
    assert_eq!(digest.unwrap()[..4], [0xba, 0x78, 0x16, 0xbf]);
    let (mut one, mut two) = ([0; 32], [0; 32]);
    for out in [&mut one, &mut two] {
        // Equal seeds must not give equal bytes.
        let session = crate::support::open(0);
        assert_eq!(unsafe { C_SeedRandom(session, start, length) }, CKR_OK);
        let filled = unsafe { C_GenerateRandom(session, out.as_mut_ptr(), 32) };
        assert_eq!(filled, CKR_OK);
    }
    assert_ne!(one, two);
    assert_eq!(
        unsafe { C_SeedRandom(session, null_mut(), 1) },
        CKR_ARGUMENTS_BAD
    );
}

#[test]
fn hkdf_takes_its_hash_from_a_digest_or_hmac_mechanism() {
    let _service = Service::start();
    let session = user_session();
    let base = generate_aes(session, &[attribute(CKA_DERIVE, &TRUE)]).unwrap();
    let [by_digest, by_hmac] = [CKM_SHA256, CKM_SHA256_HMAC].map(|prf| {
        let parameters = CK_HKDF_PARAMS {
            bExtract: CK_TRUE,
            bExpand: CK_TRUE,
            prfHashMechanism: prf,
            ulSaltType: CKF_HKDF_SALT_NULL,
            ..unsafe { std::mem::zeroed() }
        };
        let (length, mut key): (CK_ULONG, _) = (32, 0);
        let mut template = [
            attribute(CKA_CLASS, &CKO_SECRET_KEY),
            attribute(CKA_KEY_TYPE, &CKK_AES),
            attribute(CKA_VALUE_LEN, &length),
            attribute(CKA_SIGN, &TRUE),
        ];
        let hkdf = &mut mechanism(CKM_HKDF_DERIVE, &parameters);
        let rv = unsafe { C_DeriveKey(session, hkdf, base, template.as_mut_ptr(), 4, &mut key) };
        assert_eq!(rv, CKR_OK);
        let cmac = &mut mechanism(CKM_AES_CMAC, &[] as &[u8]);
        assert_eq!(unsafe { C_SignInit(session, cmac, key) }, CKR_OK);
        read_output(|out, size| unsafe { C_SignFinal(session, out, size) }).unwrap()
    });
    assert_eq!(by_digest, by_hmac);
}
