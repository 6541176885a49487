//! The exported `C_*` functions, grouped by the sections of the standard (§5).
#![allow(
    non_snake_case,
    reason = "these are the names that applications look for"
)]
#![allow(
    clippy::missing_safety_doc,
    reason = "the standard says what callers owe; `arguments` says what of it counts here"
)]

use std::ffi::c_void;

use cryptoki_sys::*;
use strongroom_base::Secret;

use super::arguments::{bytes, numbers, output, place, put_attribute, room, template};
use super::declare::guarded;
use super::iv_buffer::IvBuffer;
use super::lists;
use super::parameters::Mechanism;
use crate::both::{self, Besides};
use crate::crypt::{self, Direction};
use crate::failure::{Outcome, Rv};
use crate::library::{self, current, session};
use crate::signatures::{self, Task};
use crate::slots::{self, VERSION, padded};
use crate::{digests, keys, logins, objects, random, recovery, saved_state, sessions};

functions! {
    /// Initializes the library (§5.4.1).
    fn C_Initialize(arguments: *mut c_void) {
        let arguments = vouched!(arguments.cast::<CK_C_INITIALIZE_ARGS>().as_ref());
        if let Some(arguments) = arguments {
            check_arguments(arguments)?;
        }
        library::initialize()
    }

    /// Closes all connections and releases the library's state.
    fn C_Finalize(reserved: *mut c_void) {
        if !reserved.is_null() {
            return Err(Rv(CKR_ARGUMENTS_BAD));
        }
        library::finalize()
    }

    /// Returns the library's name and version.
    fn C_GetInfo(info: *mut CK_INFO) {
        let info = vouched!(place(info))?;
        current()?;
        *info = CK_INFO {
            cryptokiVersion: lists::VERSION_2_40,
            manufacturerID: padded("Strongroom"),
            flags: 0,
            libraryDescription: padded("Strongroom PKCS#11 library"),
            libraryVersion: VERSION,
        };
        Ok(())
    }

    /// Returns the function list of version 2.40. Works before C_Initialize.
    fn C_GetFunctionList(list: *mut *mut CK_FUNCTION_LIST) {
        *vouched!(place(list))? = lists::functions();
        Ok(())
    }

    /// Lists the slots, one per configured cluster.
    fn C_GetSlotList(only_present: CK_BBOOL, list: *mut CK_SLOT_ID, count: *mut CK_ULONG) {
        let mut out = vouched!(numbers(list, count))?;
        slots::list(&*current()?, only_present != 0, &mut out)
    }

    /// Returns information about a slot.
    fn C_GetSlotInfo(slot: CK_SLOT_ID, info: *mut CK_SLOT_INFO) {
        let info = vouched!(place(info))?;
        *info = current()?.slot(slot)?.info();
        Ok(())
    }

    /// Returns information about a token.
    fn C_GetTokenInfo(slot: CK_SLOT_ID, info: *mut CK_TOKEN_INFO) {
        let info = vouched!(place(info))?;
        let library = current()?;
        *info = library.slot(slot)?.token_info(&library)?;
        Ok(())
    }

    /// Lists the supported mechanisms.
    fn C_GetMechanismList(slot: CK_SLOT_ID, list: *mut CK_MECHANISM_TYPE, count: *mut CK_ULONG) {
        let mut out = vouched!(numbers(list, count))?;
        current()?.slot(slot)?;
        slots::mechanisms(&mut out)
    }

    /// Returns a mechanism's key sizes and flags.
    fn C_GetMechanismInfo(slot: CK_SLOT_ID, mechanism: CK_MECHANISM_TYPE, info: *mut CK_MECHANISM_INFO) {
        let info = vouched!(place(info))?;
        current()?.slot(slot)?;
        *info = slots::mechanism_info(mechanism)?;
        Ok(())
    }

    /// Sets a crypto user's PIN, and creates the user if necessary.
    fn C_InitPIN(handle: CK_SESSION_HANDLE, pin: *mut CK_UTF8CHAR, length: CK_ULONG) {
        let pin = vouched!(bytes(pin, length))?;
        logins::init_pin(&*session(handle)?, pin)
    }

    /// Changes a PIN.
    fn C_SetPIN(
        handle: CK_SESSION_HANDLE,
        old: *mut CK_UTF8CHAR,
        old_length: CK_ULONG,
        new: *mut CK_UTF8CHAR,
        new_length: CK_ULONG,
    ) {
        let old = vouched!(bytes(old, old_length))?;
        let new = vouched!(bytes(new, new_length))?;
        logins::set_pin(&*session(handle)?, old, new)
    }

    /// Opens a session. The notification callback is never called.
    fn C_OpenSession(
        slot: CK_SLOT_ID,
        flags: CK_FLAGS,
        _application: *mut c_void,
        _notify: CK_NOTIFY,
        handle: *mut CK_SESSION_HANDLE,
    ) {
        let handle = vouched!(place(handle))?;
        *handle = sessions::open(slot, flags)?;
        Ok(())
    }

    /// Closes a session.
    fn C_CloseSession(handle: CK_SESSION_HANDLE) {
        sessions::close(handle)
    }

    /// Closes all sessions of a slot.
    fn C_CloseAllSessions(slot: CK_SLOT_ID) {
        sessions::close_all(slot)
    }

    /// Returns information about a session.
    fn C_GetSessionInfo(handle: CK_SESSION_HANDLE, info: *mut CK_SESSION_INFO) {
        let info = vouched!(place(info))?;
        *info = session(handle)?.info();
        Ok(())
    }

    /// Terminates the active operations that `flags` selects (3.0).
    fn C_SessionCancel(handle: CK_SESSION_HANDLE, flags: CK_FLAGS) {
        sessions::cancel(&*session(handle)?, flags);
        Ok(())
    }

    /// Logs the application in to the session's token.
    fn C_Login(handle: CK_SESSION_HANDLE, user: CK_USER_TYPE, pin: *mut CK_UTF8CHAR, length: CK_ULONG) {
        require_pin(pin)?;
        let pin = vouched!(bytes(pin, length))?;
        logins::log_in(&*session(handle)?, user, pin, None)
    }

    /// Logs in with a separate user name (3.0).
    fn C_LoginUser(
        handle: CK_SESSION_HANDLE,
        user: CK_USER_TYPE,
        pin: *mut CK_UTF8CHAR,
        length: CK_ULONG,
        name: *mut CK_UTF8CHAR,
        name_length: CK_ULONG,
    ) {
        require_pin(pin)?;
        let pin = vouched!(bytes(pin, length))?;
        let name = vouched!(bytes(name, name_length))?;
        let name = Some(name).filter(|name| !name.is_empty());
        logins::log_in(&*session(handle)?, user, pin, name)
    }

    /// Logs the application out of the session's token.
    fn C_Logout(handle: CK_SESSION_HANDLE) {
        session(handle)?.slot.log_out()
    }

    /// Creates an object.
    fn C_CreateObject(
        handle: CK_SESSION_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        object: *mut CK_OBJECT_HANDLE,
    ) {
        let attributes = vouched!(template(attributes, count))?;
        let object = vouched!(place(object))?;
        *object = objects::create(&*session(handle)?, &attributes)?;
        Ok(())
    }

    /// Copies an object.
    fn C_CopyObject(
        handle: CK_SESSION_HANDLE,
        original: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        object: *mut CK_OBJECT_HANDLE,
    ) {
        let attributes = vouched!(template(attributes, count))?;
        let object = vouched!(place(object))?;
        *object = objects::copy(&*session(handle)?, original, &attributes)?;
        Ok(())
    }

    /// Destroys an object.
    fn C_DestroyObject(handle: CK_SESSION_HANDLE, object: CK_OBJECT_HANDLE) {
        objects::destroy(&*session(handle)?, object)
    }

    /// Returns the approximate size of an object in bytes.
    fn C_GetObjectSize(handle: CK_SESSION_HANDLE, object: CK_OBJECT_HANDLE, size: *mut CK_ULONG) {
        let size = vouched!(place(size))?;
        *size = objects::size(&*session(handle)?, object)?;
        Ok(())
    }

    /// Reads attributes of an object.
    fn C_GetAttributeValue(
        handle: CK_SESSION_HANDLE,
        object: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
    ) {
        let attributes = vouched!(room(attributes, count))?;
        let wanted = attributes.iter().map(|attribute| attribute.type_);
        let values = objects::get_attributes(&*session(handle)?, object, wanted)?;
        let mut outcome = Ok(());
        for (attribute, value) in attributes.iter_mut().zip(values) {
            outcome = vouched!(put_attribute(attribute, value)).and(outcome);
        }
        outcome
    }

    /// Changes attributes of an object.
    fn C_SetAttributeValue(
        handle: CK_SESSION_HANDLE,
        object: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
    ) {
        let attributes = vouched!(template(attributes, count))?;
        objects::set_attributes(&*session(handle)?, object, &attributes)
    }

    /// Initializes a search for objects that match a template.
    fn C_FindObjectsInit(handle: CK_SESSION_HANDLE, attributes: *mut CK_ATTRIBUTE, count: CK_ULONG) {
        let attributes = vouched!(template(attributes, count))?;
        objects::find(&*session(handle)?, &attributes)
    }

    /// Returns the next matching objects.
    fn C_FindObjects(
        handle: CK_SESSION_HANDLE,
        found: *mut CK_OBJECT_HANDLE,
        most: CK_ULONG,
        count: *mut CK_ULONG,
    ) {
        let found = vouched!(room(found, most))?;
        let count = vouched!(place(count))?;
        *count = crate::output::ulong(objects::next(&*session(handle)?, found)?);
        Ok(())
    }

    /// Finishes a search.
    fn C_FindObjectsFinal(handle: CK_SESSION_HANDLE) {
        objects::end_finding(&*session(handle)?)
    }

    /// Initializes an encryption.
    fn C_EncryptInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_ENCRYPT);
        }
        let buffer = vouched!(IvBuffer::of(mechanism));
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        match buffer {
            Some(buffer) => crypt::begin_with_new_iv(&session, mechanism, key, |iv| buffer.write(iv)),
            None => crypt::begin(&session, Direction::Encrypt, mechanism, key),
        }
    }

    /// Encrypts single-part data.
    fn C_Encrypt(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_ENCRYPT) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        crypt::crypt(&*session(handle)?, Direction::Encrypt, data.expose(), &mut out)
    }

    /// Continues a multi-part encryption.
    fn C_EncryptUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_ENCRYPT) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        crypt::update(&*session(handle)?, Direction::Encrypt, data.expose(), &mut out)
    }

    /// Finishes a multi-part encryption.
    fn C_EncryptFinal(handle: CK_SESSION_HANDLE, result: *mut CK_BYTE, length: *mut CK_ULONG) continues(handle, CKF_ENCRYPT) {
        let mut out = vouched!(output(result, length))?;
        crypt::finish(&*session(handle)?, Direction::Encrypt, &mut out)
    }

    /// Initializes a decryption.
    fn C_DecryptInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_DECRYPT);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        crypt::begin(&session, Direction::Decrypt, mechanism, key)
    }

    /// Decrypts single-part data.
    fn C_Decrypt(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_DECRYPT) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        crypt::crypt(&*session(handle)?, Direction::Decrypt, data.expose(), &mut out)
    }

    /// Continues a multi-part decryption.
    fn C_DecryptUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_DECRYPT) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        crypt::update(&*session(handle)?, Direction::Decrypt, data.expose(), &mut out)
    }

    /// Finishes a multi-part decryption.
    fn C_DecryptFinal(handle: CK_SESSION_HANDLE, result: *mut CK_BYTE, length: *mut CK_ULONG) continues(handle, CKF_DECRYPT) {
        let mut out = vouched!(output(result, length))?;
        crypt::finish(&*session(handle)?, Direction::Decrypt, &mut out)
    }

    /// Initializes a digest operation.
    fn C_DigestInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_DIGEST);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        digests::begin(&session, &mechanism)
    }

    /// Digests single-part data.
    fn C_Digest(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_DIGEST) {
        let data = vouched!(bytes(data, length))?;
        let mut out = vouched!(output(result, result_length))?;
        digests::digest(&*session(handle)?, data, &mut out)
    }

    /// Continues a multi-part digest.
    fn C_DigestUpdate(handle: CK_SESSION_HANDLE, data: *mut CK_BYTE, length: CK_ULONG) continues(handle, CKF_DIGEST) {
        let data = vouched!(bytes(data, length))?;
        digests::update(&*session(handle)?, data)
    }

    /// Adds the value of a secret key to a multi-part digest.
    fn C_DigestKey(handle: CK_SESSION_HANDLE, key: CK_OBJECT_HANDLE) {
        digests::update_with_key(&*session(handle)?, key)
    }

    /// Finishes a multi-part digest.
    fn C_DigestFinal(handle: CK_SESSION_HANDLE, result: *mut CK_BYTE, length: *mut CK_ULONG) continues(handle, CKF_DIGEST) {
        let mut out = vouched!(output(result, length))?;
        digests::finish(&*session(handle)?, &mut out)
    }

    /// Initializes a signing operation.
    fn C_SignInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_SIGN);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        signatures::begin(&session, Task::Sign, mechanism, key)
    }

    /// Signs single-part data.
    fn C_Sign(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_SIGN) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        signatures::sign(&*session(handle)?, data.expose(), &mut out)
    }

    /// Continues a multi-part signing operation.
    fn C_SignUpdate(handle: CK_SESSION_HANDLE, data: *mut CK_BYTE, length: CK_ULONG) continues(handle, CKF_SIGN) {
        let data = vouched!(bytes(data, length))?;
        signatures::update(&*session(handle)?, Task::Sign, data)
    }

    /// Finishes a multi-part signing operation and returns the signature.
    fn C_SignFinal(handle: CK_SESSION_HANDLE, result: *mut CK_BYTE, length: *mut CK_ULONG) continues(handle, CKF_SIGN) {
        let mut out = vouched!(output(result, length))?;
        signatures::finish(&*session(handle)?, &mut out)
    }

    /// Initializes a verification.
    fn C_VerifyInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_VERIFY);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        signatures::begin(&session, Task::Verify, mechanism, key)
    }

    /// Verifies the signature of single-part data.
    fn C_Verify(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        signature: *mut CK_BYTE,
        signature_length: CK_ULONG,
    ) continues(handle, CKF_VERIFY) {
        let data = vouched!(bytes(data, length))?;
        let signature = vouched!(bytes(signature, signature_length))?;
        signatures::verify(&*session(handle)?, data, signature)
    }

    /// Continues a multi-part verification.
    fn C_VerifyUpdate(handle: CK_SESSION_HANDLE, data: *mut CK_BYTE, length: CK_ULONG) continues(handle, CKF_VERIFY) {
        let data = vouched!(bytes(data, length))?;
        signatures::update(&*session(handle)?, Task::Verify, data)
    }

    /// Finishes a multi-part verification by checking the signature.
    fn C_VerifyFinal(handle: CK_SESSION_HANDLE, signature: *mut CK_BYTE, length: CK_ULONG) continues(handle, CKF_VERIFY) {
        let signature = vouched!(bytes(signature, length))?;
        signatures::finish_verifying(&*session(handle)?, signature)
    }

    /// Generates a secret key.
    fn C_GenerateKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let attributes = vouched!(template(attributes, count))?;
        let key = vouched!(place(key))?;
        *key = keys::generate(&session, &mechanism, &attributes)?;
        Ok(())
    }

    /// Generates a key pair.
    fn C_GenerateKeyPair(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        public: *mut CK_ATTRIBUTE,
        public_count: CK_ULONG,
        private: *mut CK_ATTRIBUTE,
        private_count: CK_ULONG,
        public_key: *mut CK_OBJECT_HANDLE,
        private_key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let public = vouched!(template(public, public_count))?;
        let private = vouched!(template(private, private_count))?;
        let public_key = vouched!(place(public_key))?;
        let private_key = vouched!(place(private_key))?;
        (*public_key, *private_key) = keys::generate_pair(&session, &mechanism, &public, &private)?;
        Ok(())
    }

    /// Wraps a key.
    fn C_WrapKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        wrapping: CK_OBJECT_HANDLE,
        key: CK_OBJECT_HANDLE,
        result: *mut CK_BYTE,
        length: *mut CK_ULONG,
    ) {
        let session = session(handle)?;
        let buffer = vouched!(IvBuffer::of(mechanism));
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let mut out = vouched!(output(result, length))?;
        let Some(buffer) = buffer else {
            return out.put(keys::wrap(&session, &mechanism, wrapping, key)?.expose());
        };
        let iv = keys::wrap_with_new_iv(&session, &mechanism, wrapping, key, &mut out)?;
        iv.map_or(Ok(()), |iv| buffer.write(iv))
    }

    /// Unwraps a key.
    fn C_UnwrapKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        unwrapping: CK_OBJECT_HANDLE,
        wrapped: *mut CK_BYTE,
        length: CK_ULONG,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let wrapped = vouched!(bytes(wrapped, length))?;
        let attributes = vouched!(template(attributes, count))?;
        let key = vouched!(place(key))?;
        *key = keys::unwrap(&session, &mechanism, unwrapping, wrapped, &attributes)?;
        Ok(())
    }

    /// Derives a key.
    fn C_DeriveKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        base: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let attributes = vouched!(template(attributes, count))?;
        let key = vouched!(place(key))?;
        *key = keys::derive(&session, &mechanism, base, &attributes)?;
        Ok(())
    }

    /// Mixes a seed into the session's random numbers.
    fn C_SeedRandom(handle: CK_SESSION_HANDLE, seed: *mut CK_BYTE, length: CK_ULONG) {
        let session = session(handle)?;
        random::seed(&session, vouched!(bytes(seed, length))?);
        Ok(())
    }

    /// Generates random bytes.
    fn C_GenerateRandom(handle: CK_SESSION_HANDLE, out: *mut CK_BYTE, length: CK_ULONG) {
        let out = vouched!(room(out, length))?;
        random::fill(&*session(handle)?, out)
    }

    /// A legacy function that always fails (§5.20).
    fn C_GetFunctionStatus(handle: CK_SESSION_HANDLE) {
        session(handle)?;
        Err(Rv(CKR_FUNCTION_NOT_PARALLEL))
    }

    /// A legacy function that always fails (§5.20).
    fn C_CancelFunction(handle: CK_SESSION_HANDLE) {
        session(handle)?;
        Err(Rv(CKR_FUNCTION_NOT_PARALLEL))
    }

    /// Reports that no slot event has occurred. Blocking is not supported.
    fn C_WaitForSlotEvent(flags: CK_FLAGS, _slot: *mut CK_SLOT_ID, _reserved: *mut c_void) {
        current()?;
        match flags & CKF_DONT_BLOCK {
            0 => Err(Rv(CKR_FUNCTION_NOT_SUPPORTED)),
            _ => Err(Rv(CKR_NO_EVENT)),
        }
    }

    /// Lists the supported interfaces (3.0). Works before C_Initialize.
    fn C_GetInterfaceList(list: *mut CK_INTERFACE, count: *mut CK_ULONG) {
        let count = vouched!(place(count))?;
        let all = lists::interfaces();
        let offered = *count;
        *count = crate::output::ulong(all.len());
        if list.is_null() {
            return Ok(());
        }
        let list = vouched!(room(list, offered))?;
        let list = list.get_mut(..all.len()).ok_or(Rv(CKR_BUFFER_TOO_SMALL))?;
        list.copy_from_slice(all);
        Ok(())
    }

    /// Returns an interface by name and version (3.0). Works before C_Initialize.
    fn C_GetInterface(
        name: *mut CK_UTF8CHAR,
        version: *mut CK_VERSION,
        interface: *mut *mut CK_INTERFACE,
        flags: CK_FLAGS,
    ) {
        let interface = vouched!(place(interface))?;
        let is_ours = name.is_null() || vouched!(lists::is_name(name));
        let version = vouched!(version.as_ref());
        let found = lists::find(version, flags).filter(|_| is_ours);
        *interface = found.ok_or(Rv(CKR_ARGUMENTS_BAD))?;
        Ok(())
    }

    /// Generates a shared secret key and its KEM ciphertext (3.2).
    fn C_EncapsulateKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        public: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        ciphertext: *mut CK_BYTE,
        length: *mut CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let attributes = vouched!(template(attributes, count))?;
        let mut out = vouched!(output(ciphertext, length))?;
        let made = keys::encapsulate(&session, &mechanism, public, &attributes, &mut out)?;
        if let Some(made) = made {
            *vouched!(place(key))? = made;
        }
        Ok(())
    }

    /// Recovers a shared secret key from a KEM ciphertext (3.2).
    fn C_DecapsulateKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        private: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        ciphertext: *mut CK_BYTE,
        length: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let attributes = vouched!(template(attributes, count))?;
        let ciphertext = vouched!(bytes(ciphertext, length))?;
        let key = vouched!(place(key))?;
        *key = keys::decapsulate(&session, &mechanism, private, ciphertext, &attributes)?;
        Ok(())
    }

    /// Reinitializes the token of a development server (§5.5.7).
    fn C_InitToken(slot: CK_SLOT_ID, pin: *mut CK_UTF8CHAR, length: CK_ULONG, label: *mut CK_UTF8CHAR) {
        require_pin(pin)?;
        let pin = vouched!(bytes(pin, length))?;
        // The label is padded with blanks to 32 bytes.
        let label = vouched!(bytes(label, 32))?;
        let library = current()?;
        logins::init_token(library.slot(slot)?, pin, label)
    }

    /// Saves the state of a digest operation.
    fn C_GetOperationState(handle: CK_SESSION_HANDLE, state: *mut CK_BYTE, length: *mut CK_ULONG) {
        let saved = saved_state::save(&*session(handle)?)?;
        vouched!(output(state, length))?.put(saved.expose())
    }

    /// Restores a saved state.
    fn C_SetOperationState(
        handle: CK_SESSION_HANDLE,
        state: *mut CK_BYTE,
        length: CK_ULONG,
        encryption: CK_OBJECT_HANDLE,
        authentication: CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let state = vouched!(bytes(state, length))?;
        saved_state::restore(&session, state, [encryption, authentication])
    }

    /// Initializes a signing operation with message recovery.
    fn C_SignRecoverInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_SIGN_RECOVER);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        recovery::begin(&session, Task::Sign, mechanism, key)
    }

    /// Signs data that can be recovered from the signature.
    fn C_SignRecover(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_SIGN_RECOVER) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        recovery::sign(&*session(handle)?, data.expose(), &mut out)
    }

    /// Initializes a verification with message recovery.
    fn C_VerifyRecoverInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_VERIFY_RECOVER);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        recovery::begin(&session, Task::Verify, mechanism, key)
    }

    /// Verifies a signature and returns the signed data.
    fn C_VerifyRecover(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_VERIFY_RECOVER) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        recovery::recover(&*session(handle)?, data.expose(), &mut out)
    }

    /// Encrypts a part and digests the plaintext.
    fn C_DigestEncryptUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        both::encrypt(&*session(handle)?, Besides::Digest, data.expose(), &mut out)
    }

    /// Decrypts a part and digests the plaintext.
    fn C_DecryptDigestUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        both::decrypt(&*session(handle)?, Besides::Digest, data.expose(), &mut out)
    }

    /// Encrypts a part and adds the plaintext to a signing operation.
    fn C_SignEncryptUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        both::encrypt(&*session(handle)?, Besides::Sign, data.expose(), &mut out)
    }

    /// Decrypts a part and adds the plaintext to a verification.
    fn C_DecryptVerifyUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        both::decrypt(&*session(handle)?, Besides::Verify, data.expose(), &mut out)
    }
}

unsupported! {
    C_GetSessionValidationFlags(CK_SESSION_HANDLE, CK_SESSION_VALIDATION_FLAGS_TYPE, *mut CK_FLAGS);
    C_AsyncComplete(CK_SESSION_HANDLE, *mut CK_UTF8CHAR, *mut CK_ASYNC_DATA);
    C_AsyncGetID(CK_SESSION_HANDLE, *mut CK_UTF8CHAR, *mut CK_ULONG);
    C_AsyncJoin(CK_SESSION_HANDLE, *mut CK_UTF8CHAR, CK_ULONG, *mut CK_BYTE, CK_ULONG);
    C_WrapKeyAuthenticated(CK_SESSION_HANDLE, *mut CK_MECHANISM, CK_OBJECT_HANDLE, CK_OBJECT_HANDLE, *mut CK_BYTE, CK_ULONG, *mut CK_BYTE, *mut CK_ULONG);
    C_UnwrapKeyAuthenticated(CK_SESSION_HANDLE, *mut CK_MECHANISM, CK_OBJECT_HANDLE, *mut CK_BYTE, CK_ULONG, *mut CK_ATTRIBUTE, CK_ULONG, *mut CK_BYTE, CK_ULONG, *mut CK_OBJECT_HANDLE);
}

/// Rejects a null PIN, which selects a protected authentication path such as a PIN pad (§5.6.8).
fn require_pin(pin: *mut CK_UTF8CHAR) -> Outcome<()> {
    if pin.is_null() {
        return Err(Rv(CKR_ARGUMENTS_BAD));
    }
    Ok(())
}

/// Copies input, because the caller may pass the same buffer for the output (§5.2).
pub(super) fn copied(data: &[u8]) -> Secret<Vec<u8>> {
    data.to_vec().into()
}

/// Validates the locking arguments (§5.4.1). The library always uses the operating system's locks,
/// never the caller's.
fn check_arguments(arguments: &CK_C_INITIALIZE_ARGS) -> Outcome<()> {
    let given = [
        arguments.CreateMutex.is_some(),
        arguments.DestroyMutex.is_some(),
        arguments.LockMutex.is_some(),
        arguments.UnlockMutex.is_some(),
    ];
    let has_all = given.iter().all(|given| *given);
    let has_some = given.iter().any(|given| *given);
    if !arguments.pReserved.is_null() || has_some != has_all {
        return Err(Rv(CKR_ARGUMENTS_BAD));
    }
    if has_all && arguments.flags & CKF_OS_LOCKING_OK == 0 {
        return Err(Rv(CKR_CANT_LOCK));
    }
    Ok(())
}
