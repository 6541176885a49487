//! Key management (§5.18): generation, wrapping, unwrapping, derivation and encapsulation, all of
//! which run in the HSM.
//!
//! Every function returns `CKR_MECHANISM_INVALID` if the mechanism does not support it. Those that
//! create a key also return the errors of [`template::encode`], and `CKR_SESSION_READ_ONLY` for a
//! token key in a read-only session.

use std::time::Duration;

use cryptoki_sys::{
    CK_OBJECT_HANDLE, CKR_DEVICE_ERROR, CKR_MECHANISM_INVALID, CKR_MECHANISM_PARAM_INVALID,
    CKR_WRAPPED_KEY_LEN_RANGE,
};
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock, Secret};
use strongroom_crypto::cipher::BLOCK_BYTES;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::mechanism::{Family, Hash, Parameter, uses};
use strongroom_key_protocol::wire;

use crate::error::{Result, Rv};
use crate::functions::context_login;
use crate::mechanism::{Iv, Mechanism};
use crate::output::{Output, ulong, widen};
use crate::session::{Session, UndeliveredWrap};
use crate::template::{self, Attribute};

/// After this time, the HSM must authorize a wrapping again, although it has answered its length query.
const UNDELIVERED_AGE_MAX: Duration = Duration::from_secs(5);

/// A template for a key that the session may create.
struct Template {
    encoded: Secret<Vec<u8>>,
}

impl Template {
    fn read(session: &Session, template: &[Attribute<'_>]) -> Result<Self> {
        let encoded = template::encode(template)?;
        let is_token = Attributes::from_encoded(encoded.expose()).flag(cka::TOKEN) == Some(true);
        session.check_write_access(is_token)?;
        Ok(Self { encoded })
    }

    fn attributes(&self) -> Attributes<'_> {
        Attributes::from_encoded(self.encoded.expose())
    }
}

/// Implements C_GenerateKey.
pub(crate) fn generate(
    session: &Session,
    mechanism: &Mechanism,
    template: &[Attribute<'_>],
) -> Result<CK_OBJECT_HANDLE> {
    mechanism.require(uses::GENERATE)?;
    let template = Template::read(session, template)?;
    let created = session.slot.call(&api::GenerateKey {
        mechanism: mechanism.info.number,
        parameter: mechanism.parameter()?,
        template: template.attributes(),
    })?;
    Ok(session.register(&created))
}

/// Implements C_GenerateKeyPair. Returns the handles of the public and the private key.
pub(crate) fn generate_pair(
    session: &Session,
    mechanism: &Mechanism,
    public: &[Attribute<'_>],
    private: &[Attribute<'_>],
) -> Result<(CK_OBJECT_HANDLE, CK_OBJECT_HANDLE)> {
    mechanism.require(uses::GENERATE_KEY_PAIR)?;
    let public = Template::read(session, public)?;
    let private = Template::read(session, private)?;
    let created = session.slot.call(&api::GenerateKeyPair {
        mechanism: mechanism.info.number,
        parameter: mechanism.parameter()?,
        public: public.attributes(),
        private: private.attributes(),
    })?;
    Ok((
        session.register(&created.public),
        session.register(&created.private),
    ))
}

/// Implements C_WrapKey.
///
/// # Errors
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn wrap(
    session: &Session,
    mechanism: &Mechanism,
    wrapping: u64,
    key: u64,
    out: &mut Output<'_>,
) -> Result<()> {
    wrap_with_prefix::<0>(session, mechanism, wrapping, key, out).map(drop)
}

/// Writes the HSM's reply to `out`, except for its first `N` bytes, which it returns.
///
/// A length query wraps the key too, because only the HSM knows its length. The session keeps that
/// result for the call that follows, so that the audit log has one export.
fn wrap_with_prefix<const N: usize>(
    session: &Session,
    mechanism: &Mechanism,
    wrapping: u64,
    key: u64,
    out: &mut Output<'_>,
) -> Result<Option<[u8; N]>> {
    mechanism.require(uses::WRAP)?;
    let command = api::WrapKey {
        mechanism: mechanism.info.number,
        parameter: mechanism.parameter()?,
        wrapping,
        key,
    };
    let request = Secret::from(wire::encode(&command));
    let kept = session.state().undelivered_wrap.take().filter(|kept| {
        kept.request.expose() == request.expose()
            && SystemClock.monotonic().since(kept.time) < UNDELIVERED_AGE_MAX
    });
    let result = match kept {
        Some(kept) => kept,
        None => UndeliveredWrap {
            request,
            wrapped: session.slot.call(&command)?.data,
            time: SystemClock.monotonic(),
        },
    };
    let parts = result.wrapped.expose().split_first_chunk::<N>();
    let (&prefix, wrapped) = parts.ok_or(Rv(CKR_DEVICE_ERROR))?;
    let written = out.write(wrapped);
    if written.is_err() || out.buffer.is_none() {
        session.state().undelivered_wrap = Some(result);
        return written.map(|()| None);
    }
    Ok(Some(prefix))
}

/// Implements C_WrapKey for AES-GCM with an IV from the HSM. Returns the IV, except for a length
/// query.
///
/// # Errors
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn wrap_with_new_iv(
    session: &Session,
    mechanism: &Mechanism,
    wrapping: u64,
    key: u64,
    out: &mut Output<'_>,
) -> Result<Option<Iv>> {
    wrap_with_prefix(session, &mechanism.with_iv(None)?, wrapping, key, out)
}

/// Implements C_UnwrapKey.
///
/// # Errors
/// `CKR_WRAPPED_KEY_LEN_RANGE`, or `CKR_USER_NOT_LOGGED_IN` if a context-specific login is missing.
pub(crate) fn unwrap(
    session: &Session,
    mechanism: &Mechanism,
    unwrapping: u64,
    wrapped: &[u8],
    template: &[Attribute<'_>],
) -> Result<CK_OBJECT_HANDLE> {
    mechanism.require(uses::UNWRAP)?;
    check_wrapped_length(wrapped)?;
    let template = Template::read(session, template)?;
    let command = api::UnwrapKey {
        mechanism: mechanism.info.number,
        parameter: mechanism.parameter()?,
        unwrapping,
        wrapped,
        template: template.attributes(),
    };
    let created = context_login::call(session, unwrapping, &command)?;
    Ok(session.register(&created))
}

/// Implements C_DeriveKey.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID`, or `CKR_USER_NOT_LOGGED_IN` if a context-specific login is
/// missing.
pub(crate) fn derive(
    session: &Session,
    mechanism: &Mechanism,
    base: u64,
    template: &[Attribute<'_>],
) -> Result<CK_OBJECT_HANDLE> {
    mechanism.require(uses::DERIVE)?;
    let template = Template::read(session, template)?;
    if mechanism.counts_segments {
        check_whole_segments(session, mechanism, base, template.attributes())?;
    }
    let command = api::DeriveKey {
        mechanism: mechanism.info.number,
        parameter: mechanism.parameter()?,
        base,
        template: template.attributes(),
    };
    let created = context_login::call(session, base, &command)?;
    Ok(session.register(&created))
}

/// Implements C_EncapsulateKey (3.2 §5.18.8). A length query creates no key and returns `None`.
///
/// # Errors
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn encapsulate(
    session: &Session,
    mechanism: &Mechanism,
    public: u64,
    template: &[Attribute<'_>],
    out: &mut Output<'_>,
) -> Result<Option<CK_OBJECT_HANDLE>> {
    mechanism.require(uses::ENCAPSULATE)?;
    if mechanism.info.family != Family::MlKem {
        return Err(Rv(CKR_MECHANISM_INVALID));
    }
    let key = session.slot.attributes(public)?;
    let set = Attributes::from_encoded(&key).number(cka::PARAMETER_SET);
    // Ciphertext sizes from FIPS 203, table 3.
    let length = match set {
        Some(1) => 768,
        Some(2) => 1088,
        _ => 1568,
    };
    if !out.reserve(length)? {
        return Ok(None);
    }
    let template = Template::read(session, template)?;
    let created = session.slot.call(&api::EncapsulateKey {
        mechanism: mechanism.info.number,
        public,
        template: template.attributes(),
    })?;
    out.write(&created.ciphertext)?;
    Ok(Some(session.register(&created.key)))
}

/// Implements C_DecapsulateKey (3.2 §5.18.9).
///
/// # Errors
/// `CKR_WRAPPED_KEY_LEN_RANGE`, or `CKR_USER_NOT_LOGGED_IN` if a context-specific login is missing.
pub(crate) fn decapsulate(
    session: &Session,
    mechanism: &Mechanism,
    private: u64,
    ciphertext: &[u8],
    template: &[Attribute<'_>],
) -> Result<CK_OBJECT_HANDLE> {
    mechanism.require(uses::DECAPSULATE)?;
    check_wrapped_length(ciphertext)?;
    let template = Template::read(session, template)?;
    let command = api::DecapsulateKey {
        mechanism: mechanism.info.number,
        private,
        ciphertext,
        template: template.attributes(),
    };
    let created = context_login::call(session, private, &command)?;
    Ok(session.register(&created))
}

fn check_wrapped_length(wrapped: &[u8]) -> Result<()> {
    if wrapped.len() > api::DATA_LENGTH_MAX {
        return Err(Rv(CKR_WRAPPED_KEY_LEN_RANGE));
    }
    Ok(())
}

/// The HSM's counter KDF always encodes the key's length. That equals the sum of the segments only
/// if the key consists of whole PRF outputs.
fn check_whole_segments(
    session: &Session,
    mechanism: &Mechanism,
    base: u64,
    template: Attributes<'_>,
) -> Result<()> {
    let Parameter::CounterKdf { hash, .. } = mechanism.parameter()? else {
        return Ok(());
    };
    let mut length = template.number(cka::VALUE_LEN);
    if length.is_none() {
        let base = session.slot.attributes(base)?;
        length = Attributes::from_encoded(&base)
            .template(cka::DERIVE_TEMPLATE)
            .number(cka::VALUE_LEN);
    }
    let segment = widen(ulong(hash.map_or(BLOCK_BYTES, Hash::bytes)));
    if length.is_some_and(|length| !length.is_multiple_of(segment)) {
        return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
    }
    Ok(())
}
