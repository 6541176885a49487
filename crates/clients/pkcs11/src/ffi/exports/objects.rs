//! Object management (§5.7).

use cryptoki_sys::*;

use crate::ffi::arguments::{read_template, slice_mut, value_mut, write_attribute};
use crate::ffi::instance::session;
use crate::ffi::macros::guarded;
use crate::functions::{objects, search};
use crate::handles::to_hsm;
use crate::output::ulong;

export! {
    /// Creates an object.
    fn C_CreateObject(
        handle: CK_SESSION_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        object: *mut CK_OBJECT_HANDLE,
    ) {
        let attributes = from_c!(read_template(attributes, count))?;
        let object = from_c!(value_mut(object))?;
        object.0 = objects::create(&*session(handle)?, &attributes)?;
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
        let attributes = from_c!(read_template(attributes, count))?;
        let object = from_c!(value_mut(object))?;
        object.0 = objects::copy(&*session(handle)?, to_hsm(original), &attributes)?;
        Ok(())
    }

    /// Destroys an object.
    fn C_DestroyObject(handle: CK_SESSION_HANDLE, object: CK_OBJECT_HANDLE) {
        objects::destroy(&*session(handle)?, to_hsm(object))
    }

    /// Returns the approximate size of an object in bytes.
    fn C_GetObjectSize(handle: CK_SESSION_HANDLE, object: CK_OBJECT_HANDLE, size: *mut CK_ULONG) {
        let size = from_c!(value_mut(size))?;
        size.0 = objects::size(&*session(handle)?, to_hsm(object))?;
        Ok(())
    }

    /// Reads attributes of an object.
    fn C_GetAttributeValue(
        handle: CK_SESSION_HANDLE,
        object: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
    ) {
        let attributes = from_c!(slice_mut(attributes, count))?;
        let types = attributes.iter().map(|attribute| attribute.type_);
        let values = objects::get_attributes(&*session(handle)?, to_hsm(object), types)?;
        let mut result = Ok(());
        for (attribute, value) in attributes.iter_mut().zip(values) {
            result = from_c!(write_attribute(attribute, value)).and(result);
        }
        result
    }

    /// Changes attributes of an object.
    fn C_SetAttributeValue(
        handle: CK_SESSION_HANDLE,
        object: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
    ) {
        let attributes = from_c!(read_template(attributes, count))?;
        objects::set_attributes(&*session(handle)?, to_hsm(object), &attributes)
    }

    /// Initializes a search for objects that match a template.
    fn C_FindObjectsInit(
        handle: CK_SESSION_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
    ) {
        let attributes = from_c!(read_template(attributes, count))?;
        search::init(&*session(handle)?, &attributes)
    }

    /// Returns the next matching objects, or only their number if `found` is null.
    fn C_FindObjects(
        handle: CK_SESSION_HANDLE,
        found: *mut CK_OBJECT_HANDLE,
        count_max: CK_ULONG,
        count: *mut CK_ULONG,
    ) {
        let count = from_c!(value_mut(count))?;
        if found.is_null() {
            count.0 = ulong(search::count(&*session(handle)?, count_max)?);
            return Ok(());
        }
        let found = from_c!(slice_mut(found.cast(), count_max))?;
        count.0 = ulong(search::next(&*session(handle)?, found)?);
        Ok(())
    }

    /// Finishes a search.
    fn C_FindObjectsFinal(handle: CK_SESSION_HANDLE) {
        search::finish(&*session(handle)?)
    }
}
