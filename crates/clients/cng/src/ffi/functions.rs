//! The function table of the key storage interface.

use std::ffi::c_void;
use std::sync::{Arc, Mutex};

use windows_sys::Win32::Foundation::HANDLE;
use windows_sys::Win32::Security::Cryptography::{
    BCRYPT_INTERFACE_VERSION, BCryptBufferDesc, NCRYPT_ASYMMETRIC_ENCRYPTION_OPERATION,
    NCRYPT_IGNORE_DEVICE_STATE_FLAG, NCRYPT_KEY_STORAGE_FUNCTION_TABLE, NCRYPT_MACHINE_KEY_FLAG,
    NCRYPT_NO_KEY_VALIDATION, NCRYPT_OVERWRITE_KEY_FLAG, NCRYPT_PERSIST_FLAG,
    NCRYPT_PERSIST_ONLY_FLAG, NCRYPT_SIGNATURE_OPERATION, NCryptAlgorithmName, NCryptKeyName,
};
use windows_sys::core::{HRESULT, PCWSTR};

use super::arguments::{
    Out, Output, PADDING_FLAGS, bytes, check_flags, check_key_spec, optional_string, read, scheme,
    string,
};
use super::buffers;
use crate::algorithm::{ALGORITHMS, Algorithm};
use crate::credentials::Host;
use crate::error::{Error, Result};
use crate::handles::{self, KEYS, PROVIDERS, Provider};
use crate::key::Key;
use crate::session::{Session, configured_cluster};
use crate::store::Listing;
use crate::sync::lock;
use crate::{properties, trace};

/// The `SECURITY_INFORMATION` flags, which select the parts of a security descriptor.
const DESCRIPTOR_FLAGS: u32 = 0xf000_001f;
const PROPERTY_FLAGS: u32 = NCRYPT_PERSIST_FLAG | NCRYPT_PERSIST_ONLY_FLAG | DESCRIPTOR_FLAGS;

#[cfg(windows)]
const HOST: Host = Host {
    account: super::windows::account,
    credentials: super::windows::stored_credentials,
};
#[cfg(not(windows))]
const HOST: Host = Host {
    account: || Ok(Vec::new()),
    credentials: || Err(crate::credentials::unusable("there are no credentials")),
};

type Parameters = *const BCryptBufferDesc;

pub(super) static TABLE: NCRYPT_KEY_STORAGE_FUNCTION_TABLE = NCRYPT_KEY_STORAGE_FUNCTION_TABLE {
    Version: BCRYPT_INTERFACE_VERSION {
        MajorVersion: 1,
        MinorVersion: 0,
    },
    OpenProvider: Some(configure_trace_and_open),
    OpenKey: Some(OpenKey),
    CreatePersistedKey: Some(CreatePersistedKey),
    GetProviderProperty: Some(GetProviderProperty),
    GetKeyProperty: Some(GetKeyProperty),
    SetProviderProperty: Some(SetProviderProperty),
    SetKeyProperty: Some(SetKeyProperty),
    FinalizeKey: Some(FinalizeKey),
    DeleteKey: Some(DeleteKey),
    FreeProvider: Some(FreeProvider),
    FreeKey: Some(FreeKey),
    FreeBuffer: Some(FreeBuffer),
    IsAlgSupported: Some(IsAlgSupported),
    EnumAlgorithms: Some(EnumAlgorithms),
    EnumKeys: Some(EnumKeys),
    ExportKey: Some(ExportKey),
    SignHash: Some(SignHash),
    VerifySignature: Some(VerifySignature),
    Encrypt: unsupported! {
        Encrypt(usize, usize, *const u8, u32, *const c_void, *mut u8, u32, *mut u32, u32)
    },
    Decrypt: unsupported! {
        Decrypt(usize, usize, *const u8, u32, *const c_void, *mut u8, u32, *mut u32, u32)
    },
    ImportKey: unsupported! {
        ImportKey(usize, usize, PCWSTR, Parameters, *mut usize, *const u8, u32, u32)
    },
    PromptUser: unsupported! { PromptUser(usize, usize, PCWSTR, u32) },
    NotifyChangeKey: unsupported! { NotifyChangeKey(usize, *mut HANDLE, u32) },
    SecretAgreement: unsupported! { SecretAgreement(usize, usize, usize, *mut usize, u32) },
    DeriveKey: unsupported! {
        DeriveKey(usize, usize, PCWSTR, Parameters, *mut u8, u32, *mut u32, u32)
    },
    FreeSecret: unsupported! { FreeSecret(usize, usize) },
    KeyDerivation: unsupported! {
        KeyDerivation(usize, usize, Parameters, *mut u8, u32, *mut u32, u32)
    },
    CreateClaim: unsupported! {
        CreateClaim(usize, usize, usize, u32, Parameters, *mut u8, u32, *mut u32, u32)
    },
    VerifyClaim: unsupported! {
        VerifyClaim(
            usize, usize, usize, u32, Parameters, *const u8, u32, *mut BCryptBufferDesc, u32
        )
    },
};

unsafe extern "system" fn configure_trace_and_open(
    provider: *mut usize,
    name: PCWSTR,
    flags: u32,
) -> HRESULT {
    trace::configure();
    from_c!(OpenProvider(provider, name, flags))
}

entry_points! {
    fn OpenProvider(provider: *mut usize, _name: PCWSTR, flags: u32) {
        let out = from_c!(Out::new(provider))?;
        check_flags(flags, NCRYPT_IGNORE_DEVICE_STATE_FLAG)?;
        #[cfg(windows)]
        super::windows::pin_library()?;
        let opened = Provider { cluster: configured_cluster()?, use_context: Mutex::default() };
        let handle = handles::next();
        PROVIDERS.insert(handle, Arc::new(opened))?;
        out.set(handle);
        Ok(())
    }

    fn FreeProvider(provider: usize) {
        PROVIDERS.remove(provider)
    }

    fn OpenKey(provider: usize, key: *mut usize, name: PCWSTR, spec: u32, flags: u32) {
        let (session, out) = (session(provider)?, from_c!(Out::new(key))?);
        check_key_spec(spec)?;
        check_flags(flags, 0)?;
        hand_out(provider, &out, Key::open(session, from_c!(string(name))?, flags)?)
    }

    fn CreatePersistedKey(
        provider: usize, key: *mut usize, algorithm: PCWSTR, name: PCWSTR, spec: u32, flags: u32,
    ) {
        let (session, out) = (session(provider)?, from_c!(Out::new(key))?);
        check_key_spec(spec)?;
        // Applications also ask to overwrite when the name is free.
        check_flags(flags, NCRYPT_OVERWRITE_KEY_FLAG)?;
        let algorithm = Algorithm::named(&from_c!(string(algorithm))?)?;
        let name = from_c!(optional_string(name))?;
        hand_out(provider, &out, Key::begin(session, algorithm, name, flags)?)
    }

    fn FinalizeKey(provider: usize, key: usize, flags: u32) {
        check_flags(flags, NCRYPT_NO_KEY_VALIDATION)?;
        KEYS.get((provider, key))?.finalize()
    }

    fn DeleteKey(provider: usize, key: usize, flags: u32) {
        check_flags(flags, 0)?;
        KEYS.get((provider, key))?.delete()?;
        let _freed_meanwhile = KEYS.remove((provider, key));
        Ok(())
    }

    fn FreeKey(provider: usize, key: usize) {
        KEYS.remove((provider, key))
    }

    fn GetProviderProperty(
        provider: usize, property: PCWSTR,
        output: *mut u8, capacity: u32, length: *mut u32, flags: u32,
    ) {
        let provider = PROVIDERS.get(provider)?;
        let output = from_c!(Output::new(output, capacity, length))?;
        check_flags(flags, PROPERTY_FLAGS)?;
        output.write(&properties::of_provider(&provider, &from_c!(string(property))?)?)
    }

    fn GetKeyProperty(
        provider: usize, key: usize, property: PCWSTR,
        output: *mut u8, capacity: u32, length: *mut u32, flags: u32,
    ) {
        let key = KEYS.get((provider, key))?;
        let output = from_c!(Output::new(output, capacity, length))?;
        check_flags(flags, PROPERTY_FLAGS)?;
        output.write(&properties::of_key(&key, &from_c!(string(property))?)?)
    }

    fn SetProviderProperty(
        provider: usize, property: PCWSTR, value: *const u8, length: u32, flags: u32,
    ) {
        let (provider, property) = (PROVIDERS.get(provider)?, from_c!(string(property))?);
        check_flags(flags, PROPERTY_FLAGS)?;
        properties::set_on_provider(&provider, &property, from_c!(bytes(value, length))?)
    }

    fn SetKeyProperty(
        provider: usize, key: usize, property: PCWSTR, value: *const u8, length: u32, flags: u32,
    ) {
        let (key, property) = (KEYS.get((provider, key))?, from_c!(string(property))?);
        check_flags(flags, PROPERTY_FLAGS)?;
        properties::set_on_key(&key, &property, from_c!(bytes(value, length))?)
    }

    fn IsAlgSupported(provider: usize, algorithm: PCWSTR, flags: u32) {
        PROVIDERS.get(provider)?;
        check_flags(flags, 0)?;
        Algorithm::named(&from_c!(string(algorithm))?).map(drop)
    }

    fn EnumAlgorithms(
        provider: usize, operations: u32,
        count: *mut u32, list: *mut *mut NCryptAlgorithmName, flags: u32,
    ) {
        PROVIDERS.get(provider)?;
        let (count, list) = (from_c!(Out::new(count))?, from_c!(Out::new(list))?);
        check_flags(flags, 0)?;
        let wants = |operation| operations == 0 || operations & operation != 0;
        // CNG classes RSA as encryption, even where it only signs.
        let is_wanted = |algorithm: &&Algorithm| {
            wants(NCRYPT_SIGNATURE_OPERATION)
                || (algorithm.curve.is_none() && wants(NCRYPT_ASYMMETRIC_ENCRYPTION_OPERATION))
        };
        let algorithms: Vec<_> = ALGORITHMS.iter().filter(is_wanted).collect();
        list.set(buffers::algorithm_names(&algorithms)?);
        count.set(algorithms.len().try_into().unwrap_or_default());
        Ok(())
    }

    fn EnumKeys(
        provider: usize, scope: PCWSTR,
        entry: *mut *mut NCryptKeyName, state: *mut *mut c_void, flags: u32,
    ) {
        let (session, entry) = (session(provider)?, from_c!(Out::new(entry))?);
        check_flags(flags, 0)?;
        if from_c!(optional_string(scope))?.is_some_and(|scope| !scope.is_empty()) {
            return Err(Error::invalid("the provider has no scopes"));
        }
        let previous = from_c!(read(state))?;
        let (name, algorithm) = if previous.is_null() {
            // A caller whose first call fails may not free the state.
            let mut listing = Listing::start(session)?;
            let first = listing.advance()?;
            from_c!(Out::new(state))?.set(buffers::keep_listing(listing)?);
            first
        } else {
            lock(&*buffers::listing(previous)?).advance()?
        };
        entry.set(buffers::key_name(&name, algorithm, flags & NCRYPT_MACHINE_KEY_FLAG)?);
        Ok(())
    }

    fn FreeBuffer(buffer: *mut c_void) {
        if buffer.is_null() { Ok(()) } else { buffers::free(buffer) }
    }

    fn ExportKey(
        provider: usize, key: usize, wrapping_key: usize, blob_type: PCWSTR,
        _parameters: Parameters, output: *mut u8, capacity: u32, length: *mut u32, flags: u32,
    ) {
        let key = KEYS.get((provider, key))?;
        let output = from_c!(Output::new(output, capacity, length))?;
        check_flags(flags, 0)?;
        if wrapping_key != 0 {
            return Err(Error::unsupported("use PKCS#11 to wrap a key"));
        }
        output.write(key.stored()?.public.export(&from_c!(string(blob_type))?)?)
    }

    fn SignHash(
        provider: usize, key: usize, padding: *const c_void, digest: *const u8, digest_length: u32,
        output: *mut u8, capacity: u32, length: *mut u32, flags: u32,
    ) {
        let key = KEYS.get((provider, key))?;
        let output = from_c!(Output::new(output, capacity, length))?;
        check_flags(flags, PADDING_FLAGS)?;
        let stored = key.stored()?;
        let algorithm = stored.public.algorithm;
        if !output.reserve(algorithm.signature_bytes(stored.public.bits))? {
            return Ok(());
        }
        let scheme = from_c!(scheme(algorithm, padding, flags))?;
        let signature = stored.sign(&key.session, scheme, from_c!(bytes(digest, digest_length))?)?;
        output.write(signature.data.expose())
    }

    fn VerifySignature(
        provider: usize, key: usize, padding: *const c_void, digest: *const u8, digest_length: u32,
        signature: *const u8, length: u32, flags: u32,
    ) {
        let key = KEYS.get((provider, key))?;
        check_flags(flags, PADDING_FLAGS)?;
        let public = &key.stored()?.public;
        let scheme = from_c!(scheme(public.algorithm, padding, flags))?;
        let digest = from_c!(bytes(digest, digest_length))?;
        public.verify(scheme, digest, from_c!(bytes(signature, length))?)
    }
}

fn session(provider: usize) -> Result<Arc<Session>> {
    Session::of_caller(HOST, &PROVIDERS.get(provider)?.cluster)
}

fn hand_out(provider: usize, out: &Out<usize>, key: Key) -> Result<()> {
    let handle = handles::next();
    KEYS.insert((provider, handle), Arc::new(key))?;
    out.set(handle);
    Ok(())
}
