/*
 * Replaces Wine's ncrypt.dll, which loads no key storage providers, with a router to ours. It
 * validates nothing, so that every answer is the provider's.
 */

#define WIN32_LEAN_AND_MEAN
#include <stdlib.h>
#include <windows.h>

#define EXPORT __declspec(dllexport) HRESULT WINAPI

/* The start of NCRYPT_KEY_STORAGE_FUNCTION_TABLE. MinGW lacks ncrypt_provider.h. */
typedef HRESULT(WINAPI *Function)(void *, ...);
static const struct {
    USHORT major, minor;
    Function OpenProvider, OpenKey, CreatePersistedKey, GetProviderProperty, GetKeyProperty, SetProviderProperty,
        SetKeyProperty, FinalizeKey, DeleteKey, FreeProvider, FreeKey, FreeBuffer, Encrypt, Decrypt, IsAlgSupported,
        EnumAlgorithms, EnumKeys, ImportKey, ExportKey, SignHash, VerifySignature;
} *table;

/* An application's handle. That of a provider has no key. */
typedef struct {
    void *provider, *key;
} Object;

static HRESULT wrap(HRESULT status, const Object *object, Object **handle) {
    if (status == S_OK) {
        *handle = malloc(sizeof *object);
        **handle = *object;
    }
    return status;
}

static HRESULT release(HRESULT status, Object *object) {
    if (status == S_OK) {
        free(object);
    }
    return status;
}

EXPORT NCryptOpenStorageProvider(Object **handle, WCHAR *name, DWORD flags) {
    if (!table) {
        Function get_table = (void *)GetProcAddress(LoadLibraryA("strongroom_cng.dll"), "GetKeyStorageInterface");
        if (!get_table || get_table(name, &table, 0) != 0 || table->major != 1) {
            return NTE_PROVIDER_DLL_FAIL;
        }
    }
    Object opened = {0};
    return wrap(table->OpenProvider(&opened.provider, name, flags), &opened, handle);
}

EXPORT NCryptOpenKey(Object *object, Object **handle, WCHAR *name, DWORD spec, DWORD flags) {
    Object opened = *object;
    return wrap(table->OpenKey(opened.provider, &opened.key, name, spec, flags), &opened, handle);
}

EXPORT NCryptCreatePersistedKey(Object *object, Object **handle, WCHAR *algorithm, WCHAR *name, DWORD spec,
                                DWORD flags) {
    Object created = *object;
    HRESULT status = table->CreatePersistedKey(created.provider, &created.key, algorithm, name, spec, flags);
    return wrap(status, &created, handle);
}

EXPORT NCryptGetProperty(Object *object, WCHAR *name, BYTE *output, DWORD size, DWORD *written, DWORD flags) {
    /* Only the router can answer this: the result is one of its handles. */
    if (name && wcscmp(name, L"Provider Handle") == 0) {
        *written = sizeof object;
        return output ? NCryptOpenStorageProvider((Object **)output, NULL, 0) : S_OK;
    }
    return object->key ? table->GetKeyProperty(object->provider, object->key, name, output, size, written, flags)
                       : table->GetProviderProperty(object->provider, name, output, size, written, flags);
}

EXPORT NCryptSetProperty(Object *object, WCHAR *name, BYTE *input, DWORD size, DWORD flags) {
    return object->key ? table->SetKeyProperty(object->provider, object->key, name, input, size, flags)
                       : table->SetProviderProperty(object->provider, name, input, size, flags);
}

EXPORT NCryptFinalizeKey(Object *object, DWORD flags) {
    return table->FinalizeKey(object->provider, object->key, flags);
}

EXPORT NCryptDeleteKey(Object *object, DWORD flags) {
    return release(table->DeleteKey(object->provider, object->key, flags), object);
}

EXPORT NCryptFreeObject(Object *object) {
    HRESULT status = object->key ? table->FreeKey(object->provider, object->key) : table->FreeProvider(object->provider);
    return release(status, object);
}

EXPORT NCryptFreeBuffer(void *buffer) {
    return table->FreeBuffer(buffer);
}

EXPORT NCryptDecrypt(Object *object, BYTE *input, DWORD input_size, void *padding, BYTE *output, DWORD size,
                     DWORD *written, DWORD flags) {
    return table->Decrypt(object->provider, object->key, input, input_size, padding, output, size, written, flags);
}

EXPORT NCryptEnumKeys(Object *object, WCHAR *scope, void **name, void **state, DWORD flags) {
    return table->EnumKeys(object->provider, scope, name, state, flags);
}

EXPORT NCryptExportKey(Object *object, Object *wrapping, WCHAR *type, void *parameters, BYTE *output, DWORD size,
                       DWORD *written, DWORD flags) {
    void *wrapping_key = wrapping ? wrapping->key : NULL;
    return table->ExportKey(object->provider, object->key, wrapping_key, type, parameters, output, size, written, flags);
}

EXPORT NCryptSignHash(Object *object, void *padding, BYTE *hash, DWORD hash_size, BYTE *signature, DWORD size,
                      DWORD *written, DWORD flags) {
    return table->SignHash(object->provider, object->key, padding, hash, hash_size, signature, size, written, flags);
}

EXPORT NCryptVerifySignature(Object *object, void *padding, BYTE *hash, DWORD hash_size, BYTE *signature, DWORD size,
                             DWORD flags) {
    return table->VerifySignature(object->provider, object->key, padding, hash, hash_size, signature, size, flags);
}
