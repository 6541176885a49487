//! The function lists of versions 2.40, 3.0 and 3.2 (§5.4), through which most applications call
//! the library.

use std::ffi::{CStr, c_char};
use std::ptr;

use cryptoki_sys::{
    CK_FLAGS, CK_FUNCTION_LIST, CK_FUNCTION_LIST_3_0, CK_FUNCTION_LIST_3_2, CK_INFO, CK_INTERFACE,
    CK_RV, CK_UTF8CHAR, CK_VERSION, CKR_OK,
};

use super::arguments::value_mut;
use super::exports::*;

/// The version that the exported C_GetInfo reports, because every application accepts it.
pub(crate) const VERSION_2_40: CK_VERSION = CK_VERSION {
    major: 2,
    minor: 40,
};
const VERSION_3_0: CK_VERSION = CK_VERSION { major: 3, minor: 0 };
const VERSION_3_2: CK_VERSION = CK_VERSION { major: 3, minor: 2 };
/// The name of the standard interface.
const NAME: &CStr = c"PKCS 11";

/// Builds a function list from the functions of version 2.40 and `$more`.
macro_rules! list {
    ($type:ident, $version:expr, [$($more:ident),* $(,)?]) => {
        $type {
            version: $version,
            C_Initialize: Some(C_Initialize),
            C_Finalize: Some(C_Finalize),
            C_GetInfo: Some(get_info::<{ $version.major }, { $version.minor }>),
            C_GetFunctionList: Some(C_GetFunctionList),
            C_GetSlotList: Some(C_GetSlotList),
            C_GetSlotInfo: Some(C_GetSlotInfo),
            C_GetTokenInfo: Some(C_GetTokenInfo),
            C_GetMechanismList: Some(C_GetMechanismList),
            C_GetMechanismInfo: Some(C_GetMechanismInfo),
            C_InitToken: Some(C_InitToken),
            C_InitPIN: Some(C_InitPIN),
            C_SetPIN: Some(C_SetPIN),
            C_OpenSession: Some(C_OpenSession),
            C_CloseSession: Some(C_CloseSession),
            C_CloseAllSessions: Some(C_CloseAllSessions),
            C_GetSessionInfo: Some(C_GetSessionInfo),
            C_GetOperationState: Some(C_GetOperationState),
            C_SetOperationState: Some(C_SetOperationState),
            C_Login: Some(C_Login),
            C_Logout: Some(C_Logout),
            C_CreateObject: Some(C_CreateObject),
            C_CopyObject: Some(C_CopyObject),
            C_DestroyObject: Some(C_DestroyObject),
            C_GetObjectSize: Some(C_GetObjectSize),
            C_GetAttributeValue: Some(C_GetAttributeValue),
            C_SetAttributeValue: Some(C_SetAttributeValue),
            C_FindObjectsInit: Some(C_FindObjectsInit),
            C_FindObjects: Some(C_FindObjects),
            C_FindObjectsFinal: Some(C_FindObjectsFinal),
            C_EncryptInit: Some(C_EncryptInit),
            C_Encrypt: Some(C_Encrypt),
            C_EncryptUpdate: Some(C_EncryptUpdate),
            C_EncryptFinal: Some(C_EncryptFinal),
            C_DecryptInit: Some(C_DecryptInit),
            C_Decrypt: Some(C_Decrypt),
            C_DecryptUpdate: Some(C_DecryptUpdate),
            C_DecryptFinal: Some(C_DecryptFinal),
            C_DigestInit: Some(C_DigestInit),
            C_Digest: Some(C_Digest),
            C_DigestUpdate: Some(C_DigestUpdate),
            C_DigestKey: Some(C_DigestKey),
            C_DigestFinal: Some(C_DigestFinal),
            C_SignInit: Some(C_SignInit),
            C_Sign: Some(C_Sign),
            C_SignUpdate: Some(C_SignUpdate),
            C_SignFinal: Some(C_SignFinal),
            C_SignRecoverInit: Some(C_SignRecoverInit),
            C_SignRecover: Some(C_SignRecover),
            C_VerifyInit: Some(C_VerifyInit),
            C_Verify: Some(C_Verify),
            C_VerifyUpdate: Some(C_VerifyUpdate),
            C_VerifyFinal: Some(C_VerifyFinal),
            C_VerifyRecoverInit: Some(C_VerifyRecoverInit),
            C_VerifyRecover: Some(C_VerifyRecover),
            C_DigestEncryptUpdate: Some(C_DigestEncryptUpdate),
            C_DecryptDigestUpdate: Some(C_DecryptDigestUpdate),
            C_SignEncryptUpdate: Some(C_SignEncryptUpdate),
            C_DecryptVerifyUpdate: Some(C_DecryptVerifyUpdate),
            C_GenerateKey: Some(C_GenerateKey),
            C_GenerateKeyPair: Some(C_GenerateKeyPair),
            C_WrapKey: Some(C_WrapKey),
            C_UnwrapKey: Some(C_UnwrapKey),
            C_DeriveKey: Some(C_DeriveKey),
            C_SeedRandom: Some(C_SeedRandom),
            C_GenerateRandom: Some(C_GenerateRandom),
            C_GetFunctionStatus: Some(C_GetFunctionStatus),
            C_CancelFunction: Some(C_CancelFunction),
            C_WaitForSlotEvent: Some(C_WaitForSlotEvent),
            $($more: Some($more),)*
        }
    };
}

static FUNCTIONS_2_40: CK_FUNCTION_LIST = list!(CK_FUNCTION_LIST, VERSION_2_40, []);

static FUNCTIONS_3_0: CK_FUNCTION_LIST_3_0 = list!(
    CK_FUNCTION_LIST_3_0,
    VERSION_3_0,
    [
        C_GetInterfaceList,
        C_GetInterface,
        C_LoginUser,
        C_SessionCancel,
        C_MessageEncryptInit,
        C_EncryptMessage,
        C_EncryptMessageBegin,
        C_EncryptMessageNext,
        C_MessageEncryptFinal,
        C_MessageDecryptInit,
        C_DecryptMessage,
        C_DecryptMessageBegin,
        C_DecryptMessageNext,
        C_MessageDecryptFinal,
        C_MessageSignInit,
        C_SignMessage,
        C_SignMessageBegin,
        C_SignMessageNext,
        C_MessageSignFinal,
        C_MessageVerifyInit,
        C_VerifyMessage,
        C_VerifyMessageBegin,
        C_VerifyMessageNext,
        C_MessageVerifyFinal,
    ]
);

static FUNCTIONS_3_2: CK_FUNCTION_LIST_3_2 = list!(
    CK_FUNCTION_LIST_3_2,
    VERSION_3_2,
    [
        C_GetInterfaceList,
        C_GetInterface,
        C_LoginUser,
        C_SessionCancel,
        C_MessageEncryptInit,
        C_EncryptMessage,
        C_EncryptMessageBegin,
        C_EncryptMessageNext,
        C_MessageEncryptFinal,
        C_MessageDecryptInit,
        C_DecryptMessage,
        C_DecryptMessageBegin,
        C_DecryptMessageNext,
        C_MessageDecryptFinal,
        C_MessageSignInit,
        C_SignMessage,
        C_SignMessageBegin,
        C_SignMessageNext,
        C_MessageSignFinal,
        C_MessageVerifyInit,
        C_VerifyMessage,
        C_VerifyMessageBegin,
        C_VerifyMessageNext,
        C_MessageVerifyFinal,
        C_EncapsulateKey,
        C_DecapsulateKey,
        C_VerifySignatureInit,
        C_VerifySignature,
        C_VerifySignatureUpdate,
        C_VerifySignatureFinal,
        C_GetSessionValidationFlags,
        C_AsyncComplete,
        C_AsyncGetID,
        C_AsyncJoin,
        C_WrapKeyAuthenticated,
        C_UnwrapKeyAuthenticated
    ]
);

/// A wrapper that lets the interfaces, which contain raw pointers, be static.
struct Interfaces([CK_INTERFACE; 3]);

// SAFETY: the pointers are to statics that are never written.
unsafe impl Sync for Interfaces {}

/// Newest first, because the first is the default.
static INTERFACES: Interfaces = Interfaces([
    interface(ptr::from_ref(&FUNCTIONS_3_2).cast()),
    interface(ptr::from_ref(&FUNCTIONS_3_0).cast()),
    interface(ptr::from_ref(&FUNCTIONS_2_40).cast()),
]);

const VERSIONS: [CK_VERSION; 3] = [VERSION_3_2, VERSION_3_0, VERSION_2_40];

const fn interface(functions: *const std::ffi::c_void) -> CK_INTERFACE {
    CK_INTERFACE {
        pInterfaceName: NAME.as_ptr().cast_mut().cast(),
        pFunctionList: functions.cast_mut(),
        flags: 0,
    }
}

/// The C_GetInfo of one function list, whose version `cryptokiVersion` should match (PKCS#11 3.2
/// §3.6).
unsafe extern "C" fn get_info<const MAJOR: u8, const MINOR: u8>(info: *mut CK_INFO) -> CK_RV {
    let rv = from_c!(C_GetInfo(info));
    if rv == CKR_OK
        && let Ok(info) = from_c!(value_mut(info))
    {
        info.0.cryptokiVersion = CK_VERSION {
            major: MAJOR,
            minor: MINOR,
        };
    }
    rv
}

/// Returns the function list of version 2.40. It is read-only, but the C API has no `const`.
pub(super) fn function_list() -> *mut CK_FUNCTION_LIST {
    ptr::from_ref(&FUNCTIONS_2_40).cast_mut()
}

/// Returns all interfaces.
pub(super) fn all() -> &'static [CK_INTERFACE] {
    &INTERFACES.0
}

/// Returns the interface of `version`, or the newest. None matches any `flags`: the only one
/// defined is `CKF_INTERFACE_FORK_SAFE`, and a child of fork() must call C_Initialize again.
pub(super) fn find(version: Option<&CK_VERSION>, flags: CK_FLAGS) -> Option<*mut CK_INTERFACE> {
    let mut candidates = INTERFACES.0.iter().zip(VERSIONS);
    let found = candidates.find(|(_, actual)| {
        version.is_none_or(|wanted| (wanted.major, wanted.minor) == (actual.major, actual.minor))
    });
    let (interface, _) = found.filter(|_| flags == 0)?;
    Some(ptr::from_ref(interface).cast_mut())
}

/// Returns whether `name` is that of the standard interface.
///
/// # Safety
/// `name` points to a null-terminated string.
pub(super) unsafe fn is_standard_name(name: *const CK_UTF8CHAR) -> bool {
    // SAFETY: forwards this function's own contract.
    NAME == unsafe { CStr::from_ptr(name.cast::<c_char>()) }
}
