/*
 * A Windows application of the PKCS#11 library: `client.exe SCENARIO`, with the PIN in the file
 * `pin`. It exchanges lines of hexadecimal with the tests, which check the cryptography.
 */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <pkcs11.h>

#include <cloudhsm_pkcs11_vendor_defs.h>
#include <windows.h>

_Static_assert(sizeof(CK_ULONG) == 4 && sizeof(CK_ATTRIBUTE) == 16, "the Windows ABI");

#define COUNT(array) (sizeof(array) / sizeof *(array))
/* An attribute or a mechanism that refers to a variable. */
#define WITH(type, variable) {type, &(variable), sizeof(variable)}
#define TEXT_BYTES(text) (CK_BYTE *)(text), sizeof(text) - 1
#define EQUAL(actual, expected) require_equal(actual, expected, #actual, __LINE__)
#define OK(call) EQUAL(p11->call, CKR_OK)

void *vendor_kdf_parameters(CK_MECHANISM_TYPE prf, CK_ULONG *length);

static HMODULE library;
static CK_FUNCTION_LIST *p11;
static CK_SLOT_ID slot;
static CK_SESSION_HANDLE session;
static CK_BBOOL yes = CK_TRUE;
static CK_BYTE input[1 << 20], output[sizeof input];
/* Inverted, so that a search of memory finds only the library's copies. */
static CK_BYTE inverted_pin[64];
static DWORD pin_length;

static void require_equal(CK_ULONG actual, CK_ULONG expected, const char *code, int line) {
    if (actual != expected) {
        fprintf(stderr, "line %d: %s is %#lx, not %#lx\n", line, code, actual, expected);
        exit(1);
    }
}

static void print(const CK_BYTE *bytes, CK_ULONG length) {
    for (CK_ULONG i = 0; i < length; i++) {
        putchar("0123456789abcdef"[bytes[i] >> 4]);
        putchar("0123456789abcdef"[bytes[i] & 15]);
    }
    putchar('\n');
    fflush(stdout);
}

/* Reads a line into `input`, and returns the number of bytes. */
static CK_ULONG read_input(void) {
    CK_ULONG length = 0;
    char digits[3];
    while (fgets(digits, sizeof digits, stdin) && digits[0] != '\n') {
        input[length++] = (CK_BYTE)strtoul(digits, NULL, 16);
    }
    return length;
}

static void invert_pin(void) {
    for (DWORD i = 0; i < pin_length; i++) {
        inverted_pin[i] ^= 0xff;
    }
}

static void load_and_log_in(void) {
    library = LoadLibraryA("strongroom_pkcs11.dll");
    EQUAL(library ? 0 : GetLastError(), 0);
    CK_C_GetFunctionList get_list = (void *)GetProcAddress(library, "C_GetFunctionList");
    EQUAL(get_list(&p11), CKR_OK);
    CK_C_INITIALIZE_ARGS arguments = {.flags = CKF_OS_LOCKING_OK};
    OK(C_Initialize(&arguments));
    CK_ULONG tokens = 1;
    OK(C_GetSlotList(CK_TRUE, &slot, &tokens));
    EQUAL(tokens, 1);
    OK(C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, &session));
    /* stdio would keep a copy in its buffer. */
    HANDLE file = CreateFileA("pin", GENERIC_READ, 0, NULL, OPEN_EXISTING, 0, NULL);
    EQUAL(ReadFile(file, inverted_pin, sizeof inverted_pin, &pin_length, NULL), TRUE);
    CloseHandle(file);
    OK(C_Login(session, CKU_USER, inverted_pin, pin_length));
    invert_pin();
}

static void print_attribute(CK_OBJECT_HANDLE object, CK_ATTRIBUTE_TYPE type) {
    CK_ATTRIBUTE attribute = {type, NULL, 0};
    OK(C_GetAttributeValue(session, object, &attribute, 1));
    attribute.pValue = output;
    OK(C_GetAttributeValue(session, object, &attribute, 1));
    print(output, attribute.ulValueLen);
}

static CK_OBJECT_HANDLE find_one(CK_ATTRIBUTE *template, CK_ULONG length) {
    CK_OBJECT_HANDLE found[2];
    CK_ULONG count;
    OK(C_FindObjectsInit(session, template, length));
    OK(C_FindObjects(session, found, COUNT(found), &count));
    OK(C_FindObjectsFinal(session));
    EQUAL(count, 1);
    return found[0];
}

/* Imports a session key of 32 equal bytes. */
static CK_OBJECT_HANDLE import(CK_KEY_TYPE type, char byte) {
    CK_OBJECT_CLASS class = CKO_SECRET_KEY;
    CK_BYTE value[32];
    memset(value, byte, sizeof value);
    CK_ATTRIBUTE template[] = {
        WITH(CKA_CLASS, class), WITH(CKA_KEY_TYPE, type), WITH(CKA_VALUE, value)};
    CK_OBJECT_HANDLE key;
    OK(C_CreateObject(session, template, COUNT(template), &key));
    return key;
}

static void sign(CK_MECHANISM mechanism, CK_OBJECT_HANDLE key, CK_ULONG *length) {
    OK(C_SignInit(session, &mechanism, key));
    OK(C_Sign(session, TEXT_BYTES("message"), NULL, length));
    OK(C_Sign(session, TEXT_BYTES("message"), output, length));
    print(output, *length);
}

static void decrypt_input(CK_MECHANISM mechanism, CK_OBJECT_HANDLE key) {
    CK_ULONG length = sizeof output;
    OK(C_DecryptInit(session, &mechanism, key));
    OK(C_Decrypt(session, input, read_input(), output, &length));
    print(output, length);
}

static void rsa(void) {
    CK_MECHANISM generation = {CKM_RSA_PKCS_KEY_PAIR_GEN, NULL, 0};
    CK_ULONG bits = 2048, length;
    CK_ATTRIBUTE public_template[] = {WITH(CKA_MODULUS_BITS, bits)};
    CK_ATTRIBUTE private_template[] = {WITH(CKA_TOKEN, yes), {CKA_LABEL, TEXT_BYTES("rsa")}};
    CK_OBJECT_HANDLE public, private;
    OK(C_GenerateKeyPair(session, &generation, public_template, 1, private_template, 2, &public,
                         &private));
    EQUAL(find_one(private_template, 2), private);
    print_attribute(public, CKA_PUBLIC_KEY_INFO);

    CK_RSA_PKCS_PSS_PARAMS pss = {CKM_SHA384, CKG_MGF1_SHA384, 20};
    CK_MECHANISM signing = WITH(CKM_SHA384_RSA_PKCS_PSS, pss);
    sign(signing, private, &length);
    OK(C_VerifyInit(session, &signing, public));
    OK(C_Verify(session, TEXT_BYTES("message"), output, length));
    OK(C_VerifyInit(session, &signing, public));
    EQUAL(p11->C_Verify(session, TEXT_BYTES("massage"), output, length), CKR_SIGNATURE_INVALID);

    CK_RSA_PKCS_OAEP_PARAMS oaep = {
        CKM_SHA256, CKG_MGF1_SHA256, CKZ_DATA_SPECIFIED, TEXT_BYTES("label")};
    decrypt_input((CK_MECHANISM)WITH(CKM_RSA_PKCS_OAEP, oaep), private);
}

static void gcm(void) {
    CK_OBJECT_HANDLE key = import(CKK_AES, 'k');
    CK_GCM_PARAMS parameters = {TEXT_BYTES("twelve bytes"), 96, TEXT_BYTES("header"), 128};
    decrypt_input((CK_MECHANISM)WITH(CKM_AES_GCM, parameters), key);

    struct __attribute__((packed)) {
        CK_BYTE *iv;
        CK_ULONG iv_length;
        CK_BYTE *associated;
        CK_ULONG associated_length, tag_bits;
    } without_iv_bits = {TEXT_BYTES("twelve bytes"), TEXT_BYTES("header"), 128};
    decrypt_input((CK_MECHANISM)WITH(CKM_AES_GCM, without_iv_bits), key);

    CK_C_GetInterface get_interface = (void *)GetProcAddress(library, "C_GetInterface");
    CK_INTERFACE *newest;
    EQUAL(get_interface(NULL, NULL, &newest, 0), CKR_OK);
    CK_FUNCTION_LIST_3_2 *p11 = newest->pFunctionList;
    CK_BYTE iv[12];
    CK_ULONG length = 7;
    CK_GCM_MESSAGE_PARAMS message = {iv, sizeof iv, 0, CKG_GENERATE_RANDOM, output + length, 128};
    OK(C_MessageEncryptInit(session, &(CK_MECHANISM){CKM_AES_GCM, NULL, 0}, key));
    OK(C_EncryptMessage(session, &message, sizeof message, TEXT_BYTES("header"),
                        TEXT_BYTES("message"), output, &length));
    print(iv, sizeof iv);
    print(output, length + 16);
}

static void derive(CK_MECHANISM mechanism) {
    CK_ULONG class = CKO_SECRET_KEY, type = CKK_AES, length = 32;
    CK_ATTRIBUTE template[] = {
        WITH(CKA_CLASS, class), WITH(CKA_KEY_TYPE, type), WITH(CKA_VALUE_LEN, length)};
    CK_OBJECT_HANDLE base = import(CKK_GENERIC_SECRET, 'k'), key;
    OK(C_DeriveKey(session, &mechanism, base, template, COUNT(template), &key));
    print_attribute(key, CKA_VALUE);
}

static void derivation(void) {
    CK_OBJECT_HANDLE salt = import(CKK_GENERIC_SECRET, 's');
    CK_HKDF_PARAMS hkdf = {
        CK_TRUE, CK_TRUE, CKM_SHA256, CKF_HKDF_SALT_KEY, NULL, 0, salt, TEXT_BYTES("info")};
    derive((CK_MECHANISM)WITH(CKM_HKDF_DERIVE, hkdf));
    CK_ULONG length;
    void *parameters = vendor_kdf_parameters(CKM_SHA256_HMAC, &length);
    derive((CK_MECHANISM){CKM_CLOUDHSM_SP800_108_COUNTER_KDF, parameters, length});
}

static void information(void) {
    CK_INFO library_info;
    OK(C_GetInfo(&library_info));
    EQUAL(memcmp(library_info.libraryDescription, "Strongroom PKCS#11", 18), 0);
    CK_TOKEN_INFO token;
    OK(C_GetTokenInfo(slot, &token));
    EQUAL(token.ulSessionCount, 1);
    EQUAL(token.ulFreePrivateMemory, CK_UNAVAILABLE_INFORMATION);
    CK_SESSION_INFO state;
    OK(C_GetSessionInfo(session, &state));
    EQUAL(state.state, CKS_RW_USER_FUNCTIONS);

#pragma pack(push, 1)
    _Alignas(8) struct {
        CK_BYTE offset;
        CK_ULONG count, list[500];
    } unaligned = {.count = 500};
#pragma pack(pop)
    OK(C_GetMechanismList(slot, unaligned.list, &unaligned.count));
    EQUAL(unaligned.count > 50, TRUE);
    EQUAL(unaligned.list[unaligned.count], 0);
    for (CK_ULONG i = 0; i < unaligned.count; i++) {
        OK(C_GetMechanismInfo(slot, unaligned.list[i], &(CK_MECHANISM_INFO){0}));
    }
}

static void attributes(void) {
    CK_ULONG length = 24, type = CKK_AES, allowed[] = {CKM_AES_GCM, CKM_CLOUDHSM_AES_GCM};
    CK_ATTRIBUTE nested[] = {WITH(CKA_KEY_TYPE, type), WITH(CKA_VALUE_LEN, length)};
    CK_ATTRIBUTE template[] = {
        WITH(CKA_VALUE_LEN, length), WITH(CKA_SENSITIVE, yes),
        WITH(CKA_ALLOWED_MECHANISMS, allowed), WITH(CKA_UNWRAP_TEMPLATE, nested)};
    CK_MECHANISM generation = {CKM_AES_KEY_GEN, NULL, 0};
    CK_OBJECT_HANDLE key;
    OK(C_GenerateKey(session, &generation, template, COUNT(template), &key));
    print_attribute(key, CKA_VALUE_LEN);
    print_attribute(key, CKA_ALLOWED_MECHANISMS);
    EQUAL(p11->C_EncryptInit(session, &(CK_MECHANISM){CKM_AES_ECB, NULL, 0}, key),
          CKR_MECHANISM_INVALID);

    length = type = 0;
    CK_ATTRIBUTE wanted[] = {WITH(CKA_VALUE, output), WITH(CKA_UNWRAP_TEMPLATE, nested)};
    EQUAL(p11->C_GetAttributeValue(session, key, wanted, 2), CKR_ATTRIBUTE_SENSITIVE);
    EQUAL(wanted[0].ulValueLen, CK_UNAVAILABLE_INFORMATION);
    EQUAL(type, CKK_AES);
    EQUAL(length, 24);

    unsigned long long wide = 32;
    EQUAL(p11->C_GenerateKey(session, &generation, &(CK_ATTRIBUTE)WITH(CKA_VALUE_LEN, wide), 1, &key),
          CKR_ATTRIBUTE_VALUE_INVALID);

    CK_OBJECT_HANDLE imported = import(CKK_AES, 'k');
    CK_ULONG unavailable = CK_UNAVAILABLE_INFORMATION;
    print_attribute(imported, CKA_KEY_GEN_MECHANISM);
    EQUAL(find_one(&(CK_ATTRIBUTE)WITH(CKA_KEY_GEN_MECHANISM, unavailable), 1), imported);

    CK_ULONG class = CKO_PROFILE, id = CKP_EXTENDED_PROVIDER;
    CK_ATTRIBUTE profile[] = {WITH(CKA_CLASS, class), WITH(CKA_PROFILE_ID, id)};
    print_attribute(find_one(profile, COUNT(profile)), CKA_PROFILE_ID);
}

static DWORD WINAPI cycle_keys(void *byte) {
    for (int round = 0; round < 20; round++) {
        CK_BYTE value[32];
        CK_ATTRIBUTE attribute = WITH(CKA_VALUE, value);
        CK_OBJECT_HANDLE key = import(CKK_AES, *(char *)byte);
        OK(C_GetAttributeValue(session, key, &attribute, 1));
        EQUAL(value[0], *(char *)byte);
        OK(C_DestroyObject(session, key));
        EQUAL(p11->C_GetAttributeValue(session, key, &attribute, 1), CKR_OBJECT_HANDLE_INVALID);
    }
    return 0;
}

static void threads(void) {
    static char bytes[] = {1, 2, 3, 4};
    HANDLE workers[COUNT(bytes)];
    for (size_t i = 0; i < COUNT(bytes); i++) {
        workers[i] = CreateThread(NULL, 0, cycle_keys, &bytes[i], 0, NULL);
    }
    EQUAL(WaitForMultipleObjects(COUNT(workers), workers, TRUE, INFINITE), WAIT_OBJECT_0);
}

static CK_RV request_iv(CK_BYTE *buffer, CK_OBJECT_HANDLE key) {
    CK_GCM_PARAMS parameters = {buffer, 12, 0, NULL, 0, 128};
    return p11->C_EncryptInit(session, &(CK_MECHANISM)WITH(CKM_AES_GCM, parameters), key);
}

static void read_only_iv(void) {
    CK_BYTE *pages = VirtualAlloc(NULL, 8192, MEM_COMMIT | MEM_RESERVE, PAGE_READWRITE);
    EQUAL(VirtualProtect(pages + 4096, 4096, PAGE_READONLY, &(DWORD){0}), TRUE);
    CK_OBJECT_HANDLE key = import(CKK_AES, 'k');
    EQUAL(request_iv(pages + 4096, key), CKR_MECHANISM_PARAM_INVALID);
    EQUAL(request_iv(pages + 4096 - 11, key), CKR_MECHANISM_PARAM_INVALID);
    EQUAL(request_iv(pages + 4096 - 12, key), CKR_OK);
}

static void reload(void) {
    static CK_BYTE iv[12];
    CK_OBJECT_HANDLE stale = import(CKK_AES, 'k');
    EQUAL(request_iv(iv, stale), CKR_OK);
    print(iv, sizeof iv);
    OK(C_Finalize(NULL));
    EQUAL(FreeLibrary(library), TRUE);

    load_and_log_in();
    CK_OBJECT_HANDLE key = import(CKK_AES, 'k');
    EQUAL(request_iv(iv, stale), CKR_KEY_HANDLE_INVALID);
    EQUAL(request_iv(iv, key), CKR_OK);
    print(iv, sizeof iv);
}

/* Prints a handle, and then the result of using the one that it reads. */
static void foreign_handle(void) {
    CK_OBJECT_HANDLE key = import(CKK_AES, 'k');
    print((CK_BYTE *)&key, sizeof key);
    if (read_input()) {
        memcpy(&key, input, sizeof key);
        CK_RV result = p11->C_SignInit(session, &(CK_MECHANISM){CKM_AES_CMAC, NULL, 0}, key);
        print((CK_BYTE *)&result, sizeof result);
    }
}

/* Counts the password's last 12 bytes in writable memory. */
static CK_ULONG count_passwords(void) {
    const CK_BYTE *inverted = inverted_pin + pin_length - 12;
    CK_ULONG count = 0;
    MEMORY_BASIC_INFORMATION region;
    for (CK_BYTE *at = NULL; VirtualQuery(at, &region, sizeof region); at += region.RegionSize) {
        if (region.State != MEM_COMMIT ||
            (region.Protect != PAGE_READWRITE && region.Protect != PAGE_WRITECOPY)) {
            continue;
        }
        for (size_t start = 0; start + 12 <= region.RegionSize; start++) {
            size_t same = 0;
            while (same < 12 && at[start + same] + inverted[same] == 0xff) {
                same++;
            }
            count += same == 12;
        }
    }
    return count;
}

static void memory(void) {
    EQUAL(count_passwords(), 0);
    CK_BYTE *control = malloc(pin_length);
    for (DWORD i = 0; i < pin_length; i++) {
        control[i] = inverted_pin[i] ^ 0xff;
    }
    EQUAL(count_passwords(), 1);
    free(control);
}

/* Signs with one token key for each line of input. After 01 it first makes a call that is never resent. */
static void service(void) {
    CK_ULONG length = 32;
    CK_ATTRIBUTE template[] = {WITH(CKA_VALUE_LEN, length), WITH(CKA_TOKEN, yes)};
    CK_OBJECT_HANDLE key;
    OK(C_GenerateKey(session, &(CK_MECHANISM){CKM_AES_KEY_GEN, NULL, 0}, template, 2, &key));
    while (read_input()) {
        if (input[0] == 1) {
            import(CKK_AES, 'k');
        }
        sign((CK_MECHANISM){CKM_AES_CMAC, NULL, 0}, key, &length);
    }
}

#include "cng_scenarios.h"

int main(int count, char **arguments) {
    static const struct {
        const char *name;
        void (*run)(void);
    } scenarios[] = {
        {"rsa", rsa},
        {"gcm", gcm},
        {"derivation", derivation},
        {"information", information},
        {"attributes", attributes},
        {"threads", threads},
        {"read-only-iv", read_only_iv},
        {"reload", reload},
        {"foreign-handle", foreign_handle},
        {"memory", memory},
        {"service", service},
        {"cng-key", cng_key},
        {"cng-list", cng_list},
        {"cng-heap", cng_heap},
        {"cng-memory", cng_memory},
        {"cng-speed", cng_speed},
        {"store-credential", store_credential},
        {"delete-credential", delete_credential},
    };
    /* Wine sets some variables itself, so only the program can remove them. */
    if (getenv("UNSET")) {
        SetEnvironmentVariableA(getenv("UNSET"), NULL);
    }
    for (size_t i = 0; count == 2 && i < COUNT(scenarios); i++) {
        if (strcmp(arguments[1], scenarios[i].name) == 0) {
            load_and_log_in();
            scenarios[i].run();
            OK(C_Finalize(NULL));
            return !FreeLibrary(library);
        }
    }
    fputs("usage: client.exe SCENARIO\n", stderr);
    return 2;
}
