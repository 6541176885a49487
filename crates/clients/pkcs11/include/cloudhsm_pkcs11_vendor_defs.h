/*
 * Vendor-defined mechanisms of Strongroom's PKCS#11 library, under the names that programs written
 * for AWS CloudHSM use. Include your PKCS#11 header first.
 *
 * SPDX-License-Identifier: Apache-2.0
 */

#ifndef STRONGROOM_CLOUDHSM_PKCS11_VENDOR_DEFS_H
#define STRONGROOM_CLOUDHSM_PKCS11_VENDOR_DEFS_H

/* AES-GCM with a generated 12-byte IV in front of the ciphertext. Set pIv to NULL. */
#define CKM_CLOUDHSM_AES_GCM 0x80001087UL

/* AES key wrap: RFC 3394, RFC 3394 after PKCS #5 padding, and RFC 5649. */
#define CKM_CLOUDHSM_AES_KEY_WRAP_NO_PAD 0x80002109UL
#define CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD 0x8000210AUL
#define CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD 0x8000216FUL

/* The ANSI X9.63 KDF for CKM_ECDH1_DERIVE. These are the values of the standard's CKD_SHA*_KDF. */
#define CKD_CLOUDHSM_X963_SHA1_KDF 2UL
#define CKD_CLOUDHSM_X963_SHA224_KDF 5UL
#define CKD_CLOUDHSM_X963_SHA256_KDF 6UL
#define CKD_CLOUDHSM_X963_SHA384_KDF 7UL
#define CKD_CLOUDHSM_X963_SHA512_KDF 8UL

/* The SP 800-108 KDF in counter mode, with the structures below or those of PKCS#11 3. */
#define CKM_CLOUDHSM_SP800_108_COUNTER_KDF 0x80000001UL

/* PKCS#11 3 has its own definitions for most of the following names. */
#ifndef CKM_SP800_108_COUNTER_KDF
#define CKM_SP800_108_COUNTER_KDF CKM_CLOUDHSM_SP800_108_COUNTER_KDF

/*
 * With a label or a context, the PRF's input is counter || label || 0x00 || context || length.
 * Otherwise it is the concatenation of the parts in the given order.
 */
#define SP800_108_COUNTER_FORMAT 4UL
#define SP800_108_PRF_LABEL 5UL
#define SP800_108_PRF_CONTEXT 6UL
#define SP800_108_DKM_FORMAT 7UL
#define SP800_108_BYTE_ARRAY 8UL
#define CK_SP800_108_ITERATION_VARIABLE SP800_108_COUNTER_FORMAT
#define CK_SP800_108_DKM_LENGTH SP800_108_DKM_FORMAT
#define CK_SP800_108_BYTE_ARRAY SP800_108_BYTE_ARRAY

#define SP800_108_DKM_LENGTH_SUM_OF_KEYS 1UL

typedef CK_ULONG CK_PRF_DATA_TYPE;
typedef CK_MECHANISM_TYPE CK_PRF_TYPE;

/* On Windows, all PKCS#11 structures are packed. */
#ifdef _WIN32
#pragma pack(push, 1)
#endif

typedef struct CK_SP800_108_COUNTER_FORMAT {
    CK_ULONG ulWidthInBits; /* 8, 16, 24 or 32; big-endian */
} CK_SP800_108_COUNTER_FORMAT, *CK_SP800_108_COUNTER_FORMAT_PTR;

typedef struct CK_SP800_108_DKM_LENGTH_FORMAT {
    CK_ULONG dkmLengthMethod; /* SP800_108_DKM_LENGTH_SUM_OF_KEYS */
    CK_ULONG ulWidthInBits;   /* 8 to 64; big-endian */
} CK_SP800_108_DKM_LENGTH_FORMAT, *CK_SP800_108_DKM_LENGTH_FORMAT_PTR;

typedef struct CK_PRF_DATA_PARAM {
    CK_PRF_DATA_TYPE type;
    void *pValue;
    CK_ULONG ulValueLen;
} CK_PRF_DATA_PARAM, *CK_PRF_DATA_PARAM_PTR;

typedef struct CK_SP800_108_KDF_PARAMS {
    CK_PRF_TYPE prftype; /* CKM_AES_CMAC or an HMAC mechanism */
    CK_ULONG ulNumberOfDataParams;
    CK_PRF_DATA_PARAM *pDataParams;
} CK_SP800_108_KDF_PARAMS, *CK_SP800_108_KDF_PARAMS_PTR;

#ifdef _WIN32
#pragma pack(pop)
#endif

#endif

#endif
