/* The scenarios of client.c for the key storage provider. The variable KEY names their key. */

#include <wincred.h>

static NCRYPT_PROV_HANDLE open_provider(void) {
    NCRYPT_PROV_HANDLE provider;
    EQUAL(NCryptOpenStorageProvider(&provider, L"Strongroom Key Storage Provider", 0), 0);
    return provider;
}

/* Frees the provider before the key is used, as signtool may. */
static NCRYPT_KEY_HANDLE open_key(void) {
    NCRYPT_PROV_HANDLE provider = open_provider();
    NCRYPT_KEY_HANDLE key;
    EQUAL(NCryptOpenKey(provider, &key, _wgetenv(L"KEY"), 0, NCRYPT_SILENT_FLAG), 0);
    EQUAL(NCryptFreeObject(provider), 0);
    return key;
}

static CK_OBJECT_HANDLE find_key(CK_OBJECT_CLASS class) {
    CK_ATTRIBUTE template[] = {WITH(CKA_CLASS, class), {CKA_LABEL, getenv("KEY"), strlen(getenv("KEY"))}};
    return find_one(template, COUNT(template));
}

static BOOL is_rsa(CK_OBJECT_HANDLE key) {
    CK_KEY_TYPE type;
    OK(C_GetAttributeValue(session, key, &(CK_ATTRIBUTE)WITH(CKA_KEY_TYPE, type), 1));
    return type == CKK_RSA;
}

/* Uses a key of the provider through PKCS#11. */
static void cng_key(void) {
    CK_OBJECT_HANDLE key = find_key(CKO_PRIVATE_KEY);
    CK_ULONG length;
    print_attribute(find_key(CKO_PUBLIC_KEY), CKA_PUBLIC_KEY_INFO);
    sign((CK_MECHANISM){is_rsa(key) ? CKM_SHA256_RSA_PKCS : CKM_ECDSA_SHA256, NULL, 0}, key, &length);
}

/* Prints names and algorithms, and then an empty line. */
static void cng_list(void) {
    NCRYPT_PROV_HANDLE provider = open_provider();
    NCryptKeyName *entry;
    void *state = NULL;
    SECURITY_STATUS status;
    while ((status = NCryptEnumKeys(provider, NULL, &entry, &state, 0)) == 0) {
        print((BYTE *)entry->pszName, 2 * wcslen(entry->pszName));
        print((BYTE *)entry->pszAlgid, 2 * wcslen(entry->pszAlgid));
        EQUAL(NCryptFreeBuffer(entry), 0);
    }
    EQUAL(status, NTE_NO_MORE_ITEMS);
    EQUAL(NCryptFreeBuffer(state), 0);
    print(NULL, 0);
}

static void print_heap_bytes(void) {
    HANDLE heaps[64];
    ULONGLONG bytes = 0;
    for (DWORD i = 0; i < GetProcessHeaps(COUNT(heaps), heaps); i++) {
        for (PROCESS_HEAP_ENTRY entry = {0}; HeapWalk(heaps[i], &entry);) {
            bytes += entry.wFlags & PROCESS_HEAP_ENTRY_BUSY ? entry.cbData : 0;
        }
    }
    print((BYTE *)&bytes, sizeof bytes);
}

/* Prints the allocated bytes after 100 opens and frees, after 10,000 more, and after 100 leaks. */
static void cng_heap(void) {
    for (int i = 1; i <= 10200; i++) {
        NCRYPT_KEY_HANDLE key = open_key();
        if (i <= 10100) {
            EQUAL(NCryptFreeObject(key), 0);
        }
        if (i == 100 || i == 10100 || i == 10200) {
            print_heap_bytes();
        }
    }
}

static void cng_memory(void) {
    open_key();
    memory();
}

static LONGLONG nanoseconds(void) {
    LARGE_INTEGER ticks, frequency;
    QueryPerformanceCounter(&ticks);
    QueryPerformanceFrequency(&frequency);
    return 1e9 * ticks.QuadPart / frequency.QuadPart;
}

/* Prints pairs of durations. The interfaces take turns in random order, so that load slows both alike. */
static void cng_speed(void) {
    static LONGLONG durations[1000][2];
    NCRYPT_KEY_HANDLE key = open_key();
    CK_OBJECT_HANDLE object = find_key(CKO_PRIVATE_KEY);
    CK_MECHANISM mechanism = {is_rsa(object) ? CKM_SHA256_RSA_PKCS : CKM_ECDSA, NULL, 0};
    BCRYPT_PKCS1_PADDING_INFO padding = {L"SHA256"};
    for (size_t i = 0; i < COUNT(durations); i++) {
        for (int turn = 0, is_pkcs11 = rand() % 2; turn < 2; turn++, is_pkcs11 = !is_pkcs11) {
            DWORD length = sizeof output;
            LONGLONG start = nanoseconds();
            if (is_pkcs11) {
                OK(C_SignInit(session, &mechanism, object));
                OK(C_Sign(session, input, 32, output, &length));
            } else {
                EQUAL(NCryptSignHash(key, &padding, input, 32, output, length, &length, BCRYPT_PAD_PKCS1), 0);
            }
            durations[i][is_pkcs11] = nanoseconds() - start;
        }
    }
    print((BYTE *)durations, sizeof durations);
}

/* Stores the PIN as cmdkey does, which Wine lacks. */
static void store_credential(void) {
    WCHAR user[sizeof inverted_pin + 1] = {0};
    invert_pin();
    MultiByteToWideChar(CP_UTF8, 0, (char *)inverted_pin, pin_length, user, COUNT(user));
    WCHAR *password = wcschr(user, L':');
    *password++ = 0;
    CREDENTIALW entry = {
        .Type = CRED_TYPE_GENERIC,
        .TargetName = L"CLOUDHSM_PIN",
        .UserName = user,
        .CredentialBlob = (BYTE *)password,
        .CredentialBlobSize = 2 * wcslen(password),
        .Persist = CRED_PERSIST_LOCAL_MACHINE,
    };
    EQUAL(CredWriteW(&entry, 0), TRUE);
}

static void delete_credential(void) {
    EQUAL(CredDeleteW(L"CLOUDHSM_PIN", CRED_TYPE_GENERIC, 0), TRUE);
}
