//! Starts an HSM for a test, and wraps common calls of the C interface.

use std::ffi::c_void;
use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::ptr::null_mut;
use std::sync::{Mutex, MutexGuard, PoisonError};

use cryptoki_sys::*;
use strongroom_pkcs11::*;

/// Waits for exclusive use of the library: `cargo test` runs all tests in one process.
pub(crate) fn lock_library() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    LOCK.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The `service` example, which hosts an HSM until it is dropped.
pub(crate) struct Service {
    child: Child,
    input: Option<ChildStdin>,
    _folder: tempfile::TempDir,
    _lock: MutexGuard<'static, ()>,
}

impl Service {
    /// Starts a development HSM with the crypto user `user` and the PIN 1234, and initializes the
    /// library.
    pub(crate) fn start() -> Self {
        let lock = lock_library();
        let folder = tempfile::tempdir().unwrap();
        let tests = std::env::current_exe().unwrap();
        let mut places = tests.ancestors().map(|it| it.join("examples/service"));
        // Cargo builds examples with the tests, unless it is told which targets to build.
        let mut child = Command::new(places.find(|place| place.exists()).unwrap())
            .arg(folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let input = child.stdin.take();
        let mut line = String::new();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        output.read_line(&mut line).unwrap();
        let file = line.trim().strip_prefix("export STRONGROOM_PKCS11=");
        // The other tests of this process are blocked on the lock.
        unsafe { std::env::set_var("STRONGROOM_PKCS11", file.unwrap()) };
        assert_eq!(unsafe { C_Initialize(null_mut()) }, CKR_OK);
        Self {
            child,
            input,
            _folder: folder,
            _lock: lock,
        }
    }

    /// Stops the HSM, and leaves the library initialized.
    pub(crate) fn stop(&mut self) {
        drop(self.input.take());
        let _exited = self.child.wait();
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let _maybe_finalized = unsafe { C_Finalize(null_mut()) };
        self.stop();
    }
}

/// Opens a session.
pub(crate) fn open(flags: CK_FLAGS) -> CK_SESSION_HANDLE {
    let mut session = 0;
    let opened = unsafe {
        C_OpenSession(
            0,
            CKF_SERIAL_SESSION | flags,
            null_mut(),
            None,
            &mut session,
        )
    };
    assert_eq!(opened, CKR_OK);
    session
}

pub(crate) fn log_in(session: CK_SESSION_HANDLE, user: CK_USER_TYPE, pin: &str) -> CK_RV {
    let (start, length) = raw_parts(pin.as_bytes());
    unsafe { C_Login(session, user, start, length) }
}

/// Opens a read/write session and logs the crypto user in.
pub(crate) fn user_session() -> CK_SESSION_HANDLE {
    let session = open(CKF_RW_SESSION);
    assert_eq!(log_in(session, CKU_USER, "1234"), CKR_OK);
    session
}

/// Converts a slice to a pointer and length.
pub(crate) fn raw_parts(bytes: &[u8]) -> (*mut u8, CK_ULONG) {
    (
        bytes.as_ptr().cast_mut(),
        CK_ULONG::try_from(bytes.len()).unwrap(),
    )
}

/// Returns an attribute that points to `value`.
pub(crate) fn attribute<T: ?Sized>(number: CK_ATTRIBUTE_TYPE, value: &T) -> CK_ATTRIBUTE {
    CK_ATTRIBUTE {
        type_: number,
        pValue: std::ptr::from_ref(value).cast::<c_void>().cast_mut(),
        ulValueLen: CK_ULONG::try_from(size_of_val(value)).unwrap(),
    }
}

/// Returns an attribute whose output buffer is `value`.
pub(crate) fn output_attribute<T: ?Sized>(
    number: CK_ATTRIBUTE_TYPE,
    value: &mut T,
) -> CK_ATTRIBUTE {
    CK_ATTRIBUTE {
        pValue: std::ptr::from_mut(value).cast::<c_void>(),
        ..attribute(number, value)
    }
}

/// Returns a mechanism that points to `parameter`.
pub(crate) fn mechanism<T: ?Sized>(number: CK_MECHANISM_TYPE, parameter: &T) -> CK_MECHANISM {
    CK_MECHANISM {
        mechanism: number,
        pParameter: std::ptr::from_ref(parameter).cast::<c_void>().cast_mut(),
        ulParameterLen: CK_ULONG::try_from(size_of_val(parameter)).unwrap(),
    }
}

/// Makes a length query, then repeats the call with a buffer of that length.
pub(crate) fn read_output(
    call: impl Fn(*mut CK_BYTE, *mut CK_ULONG) -> CK_RV,
) -> Result<Vec<u8>, CK_RV> {
    let mut length = 0;
    match call(null_mut(), &mut length) {
        CKR_OK => {}
        rv => return Err(rv),
    }
    let mut out = vec![0; usize::try_from(length).unwrap()];
    match call(out.as_mut_ptr(), &mut length) {
        CKR_OK => {}
        rv => return Err(rv),
    }
    out.truncate(usize::try_from(length).unwrap());
    Ok(out)
}

/// Generates an AES-256 key.
pub(crate) fn generate_aes(
    session: CK_SESSION_HANDLE,
    more: &[CK_ATTRIBUTE],
) -> Result<CK_OBJECT_HANDLE, CK_RV> {
    let length: CK_ULONG = 32;
    let mut template = vec![attribute(CKA_VALUE_LEN, &length)];
    template.extend_from_slice(more);
    let mut mechanism = mechanism(CKM_AES_KEY_GEN, &[] as &[u8]);
    let (start, count) = (template.as_mut_ptr(), template.len().try_into().unwrap());
    let mut key = 0;
    match unsafe { C_GenerateKey(session, &mut mechanism, start, count, &mut key) } {
        CKR_OK => Ok(key),
        rv => Err(rv),
    }
}

/// Returns all objects that match `template`.
pub(crate) fn find(session: CK_SESSION_HANDLE, template: &[CK_ATTRIBUTE]) -> Vec<CK_OBJECT_HANDLE> {
    let mut template = template.to_vec();
    let (start, count) = (template.as_mut_ptr(), template.len().try_into().unwrap());
    assert_eq!(unsafe { C_FindObjectsInit(session, start, count) }, CKR_OK);
    let mut all = Vec::new();
    loop {
        let (mut found, mut count) = ([0; 3], 0);
        let next = unsafe { C_FindObjects(session, found.as_mut_ptr(), 3, &mut count) };
        assert_eq!(next, CKR_OK);
        all.extend(&found[..usize::try_from(count).unwrap()]);
        if count == 0 {
            break;
        }
    }
    assert_eq!(unsafe { C_FindObjectsFinal(session) }, CKR_OK);
    all
}
