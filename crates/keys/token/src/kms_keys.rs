//! KMS keys. A request names one by 16 bytes, which become a `CKA_ID` with a reserved prefix, so it
//! cannot reach a sealing key or the key of another application, unless the operator offers it.

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use cryptoki::error::RvError;
use cryptoki::object::{Attribute, ObjectHandle};
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Instant, Secret};
use strongroom_token_api::protocol::{GenerateKey, KeyName, PLAINTEXT_BYTES_MAX, object_id};
use strongroom_token_api::refusal::Code;

use crate::fault::{Fault, Result};
use crate::generation::{self, Kind};
use crate::objects::{self, KEY_CLASSES};
use crate::token::Context;
use crate::{gcm, lock, offers, signing, specs};

const HANDLES_MAX: usize = 100_000;
/// How long a handle is used before its `CKA_ID` is compared again. If another application destroys
/// a key, the token may give its handle to a new one.
const HANDLE_AGE_MAX: Duration = Duration::from_millis(100);

/// The handles of keys, each with the time when it was last known to be right.
#[derive(Default)]
pub(crate) struct Handles(Mutex<HashMap<KeyName, (ObjectHandle, Instant)>>);

/// Runs `work` with the handle of a key.
pub(crate) fn with_key<T>(
    context: &Context<'_>,
    name: &KeyName,
    work: impl Fn(ObjectHandle) -> Result<T>,
) -> Result<T> {
    if let Some(handle) = cached(context, name)? {
        match work(handle) {
            Err(fault) if is_stale_handle(&fault) => {}
            result => return result,
        }
    }
    work(look_up(context, name)?)
}

/// Returns whether the token has a key. A remembered handle saves the search, except for an adopted
/// key, which its owner may replace under the same handle.
pub(crate) fn exists(context: &Context<'_>, name: &KeyName) -> Result<bool> {
    let is_generated = offers::uri_of(context, name).is_none();
    if is_generated && cached(context, name)?.is_some() {
        return Ok(true);
    }
    match look_up(context, name) {
        Ok(_) => Ok(true),
        Err(fault) => match fault.code() {
            Code::KeyAmbiguous if is_generated => Ok(true),
            Code::KeyNotFound | Code::KeyReplaced => Ok(false),
            _ => Err(fault),
        },
    }
}

/// Returns the SubjectPublicKeyInfo of the new key, or nothing if it is symmetric. `has_begun` is
/// set once any object of this name must come from this request.
pub(crate) fn generate(
    context: &Context<'_>,
    command: &GenerateKey<'_>,
    has_begun: &Cell<bool>,
) -> Result<Vec<u8>> {
    let (kind, _) = specs::describe(command.spec).ok_or(Code::BadRequest)?;
    if kind == Kind::Aes256 && !gcm::is_listed(context)? {
        return Err(Code::NoAesGcm.into());
    }
    if has_begun.get() {
        destroy(context, &command.key)?;
    } else if !find(context, &command.key)?.is_empty() {
        return Err(Code::KeyAmbiguous.into());
    }
    has_begun.set(true);
    let id = object_id(&command.key);
    // Where an ARN is too long, its key ID serves as the label.
    let mut labels = vec![command.label];
    labels.extend(command.label.split(|byte| *byte == b'/').nth(1));
    generation::generate(context, kind, (&id, &labels), |generated| {
        if objects::id(context, generated.key)? != id {
            let detail = format!("it cannot store a CKA_ID of {} bytes", id.len());
            return Err(Code::Unsupported.because(detail).into());
        }
        let Some(public) = generated.public else {
            return gcm::test(context, generated.key).map(|()| Vec::new());
        };
        let candidates = Vec::from_iter(signing::public_key(context, kind, public)?);
        signing::test(context, kind, generated.key, candidates)
    })
}

/// Destroys all objects of a generated key, and returns whether there were any.
///
/// INVARIANT: it follows neither a cached handle nor an offer, so it cannot reach an adopted key.
pub(crate) fn destroy(context: &Context<'_>, name: &KeyName) -> Result<bool> {
    forget(context, name);
    objects::destroy(context, &object_id(name))
}

pub(crate) fn generate_random(context: &Context<'_>, length: u16) -> Result<Secret<Vec<u8>>> {
    require_length(usize::from(length))?;
    let random = context.session.generate_random_vec(length.into())?;
    Ok(Secret::new(random))
}

/// Refuses a plaintext that is empty, or whose ciphertext would not fit in a frame.
pub(crate) fn require_length(length: usize) -> Result<()> {
    let is_valid = (1..=PLAINTEXT_BYTES_MAX).contains(&length);
    is_valid.then_some(()).ok_or(Code::BadRequest.into())
}

fn look_up(context: &Context<'_>, name: &KeyName) -> Result<ObjectHandle> {
    forget(context, name);
    let handle = match offers::uri_of(context, name) {
        Some(uri) => offers::resolve(context, uri, name)?,
        None => match find(context, name)?.as_slice() {
            [] => return Err(Code::KeyNotFound.into()),
            [handle] => *handle,
            _ => return Err(Code::KeyAmbiguous.into()),
        },
    };
    remember(context, name, handle);
    Ok(handle)
}

fn find(context: &Context<'_>, name: &KeyName) -> Result<Vec<ObjectHandle>> {
    objects::find(context, KEY_CLASSES, &[Attribute::Id(object_id(name))])
}

fn has_name(context: &Context<'_>, handle: ObjectHandle, name: &KeyName) -> Result<bool> {
    let attributes = match offers::uri_of(context, name) {
        Some(uri) => objects::attributes_of(uri),
        None => vec![Attribute::Id(object_id(name))],
    };
    for attribute in attributes {
        if !objects::has(context, handle, attribute)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn cached(context: &Context<'_>, name: &KeyName) -> Result<Option<ObjectHandle>> {
    let Some((handle, checked)) = lock(&context.learned.handles.0).get(name).copied() else {
        return Ok(None);
    };
    if SystemClock.monotonic().since(checked) <= HANDLE_AGE_MAX {
        return Ok(Some(handle));
    }
    match has_name(context, handle, name) {
        Ok(true) => {
            remember(context, name, handle);
            Ok(Some(handle))
        }
        Err(fault) if !is_stale_handle(&fault) => Err(fault),
        Ok(false) | Err(_) => Ok(None),
    }
}

fn remember(context: &Context<'_>, name: &KeyName, handle: ObjectHandle) {
    let mut handles = lock(&context.learned.handles.0);
    if handles.len() >= HANDLES_MAX {
        handles.clear();
    }
    handles.insert(*name, (handle, SystemClock.monotonic()));
}

fn forget(context: &Context<'_>, name: &KeyName) {
    lock(&context.learned.handles.0).remove(name);
}

fn is_stale_handle(fault: &Fault) -> bool {
    matches!(
        fault.rv(),
        Some(RvError::KeyHandleInvalid | RvError::ObjectHandleInvalid)
    )
}
