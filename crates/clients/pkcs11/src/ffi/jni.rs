//! The only JNI function: it copies two Java arrays in, and one out. `java` defines their content.

use std::ffi::c_void;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::ptr;

use strongroom_base::Secret;

use crate::java;

/// A reference to a Java object.
type Object = *mut c_void;
/// `JNIEnv *`.
type Env = *const *const Functions;

/// The start of `JNINativeInterface`. The JNI specification (chapter 4) fixes each index.
#[repr(C)]
struct Functions {
    _0_to_170: [*const c_void; 171],
    get_array_length: unsafe extern "system" fn(Env, Object) -> i32,
    _172_to_175: [*const c_void; 4],
    new_byte_array: unsafe extern "system" fn(Env, i32) -> Object,
    _177_to_199: [*const c_void; 23],
    get_byte_array_region: unsafe extern "system" fn(Env, Object, i32, i32, *mut u8),
    _201_to_207: [*const c_void; 7],
    set_byte_array_region: unsafe extern "system" fn(Env, Object, i32, i32, *const u8),
}

/// The JVM, for the duration of one native call on its thread.
struct Jvm<'call> {
    env: Env,
    functions: &'call Functions,
}

/// Implements `static native byte[] call(byte[] request, byte[] data)`. Returns null after a panic,
/// for a null argument, or if memory is exhausted.
///
/// # Safety
/// Only a JVM calls this, for a method with that signature.
#[unsafe(no_mangle)]
unsafe extern "system" fn Java_strongroom_jce_NativeLibrary_call(
    env: Env,
    _class: Object,
    request: Object,
    data: Object,
) -> Object {
    // SAFETY: `env` points to a pointer to the function table.
    let functions = unsafe { *env };
    // SAFETY: the table is longer than `Functions`, and outlives the call.
    let functions = unsafe { &*functions };
    let jvm = Jvm { env, functions };
    let reply = catch_unwind(AssertUnwindSafe(|| {
        // SAFETY: the method declares a byte array.
        let request = unsafe { jvm.read(request) }?;
        // SAFETY: the method declares a byte array.
        let data = unsafe { jvm.read(data) }?;
        jvm.write(java::respond(request.expose(), data.expose()).expose())
    }));
    reply.ok().flatten().unwrap_or(ptr::null_mut())
}

impl Jvm<'_> {
    /// Copies an array. Pinning it would stall the garbage collector until the HSM replies.
    ///
    /// # Safety
    /// `array` is null or a reference to a byte array.
    unsafe fn read(&self, array: Object) -> Option<Secret<Vec<u8>>> {
        if array.is_null() {
            return None;
        }
        // SAFETY: `array` is an array.
        let length = unsafe { (self.functions.get_array_length)(self.env, array) };
        let mut bytes = Secret::new(Vec::new());
        let (buffer, size) = (bytes.expose_mut(), usize::try_from(length).ok()?);
        buffer.try_reserve_exact(size).ok()?;
        buffer.resize(size, 0);
        let start = buffer.as_mut_ptr();
        // SAFETY: the array and the buffer both have `length` bytes.
        unsafe { (self.functions.get_byte_array_region)(self.env, array, 0, length, start) };
        Some(bytes)
    }

    /// Creates an array. If the heap is full, an `OutOfMemoryError` is pending.
    fn write(&self, bytes: &[u8]) -> Option<Object> {
        let length = i32::try_from(bytes.len()).ok()?;
        // SAFETY: `env` belongs to this thread, and no exception is pending.
        let array = unsafe { (self.functions.new_byte_array)(self.env, length) };
        if array.is_null() {
            return None;
        }
        let start = bytes.as_ptr();
        // SAFETY: the array and the slice both have `length` bytes.
        unsafe { (self.functions.set_byte_array_region)(self.env, array, 0, length, start) };
        Some(array)
    }
}
