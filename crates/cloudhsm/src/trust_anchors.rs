//! Who may connect: authorities that admins named, and the certificates by which programs show that one of them knows them. This is
//! about machines; users log in all the same.

use strongroom_base::UnixMillis;
use strongroom_crypto::certificate::Certificate;
use strongroom_hsm_api::application::{self as api, TRUST_ANCHOR_LENGTH_MAX, TRUST_ANCHORS_MAX};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{Field, List, Malformed, Reader};

const FORMAT: u8 = 1;

/// The trust anchors of a cluster.
#[derive(Clone, Default)]
pub(crate) struct Anchors {
    all: Vec<Anchor>,
    /// Whether programs without a certificate are sent away.
    is_required: bool,
}

#[derive(Clone)]
struct Anchor {
    number: u8,
    certificate: Vec<u8>,
}

impl Anchors {
    /// With one more, and its number: the first that is free.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] where there is no room, [`ErrorCode::PublicKeyInvalid`] for what is no certificate of a usual key, and
    /// [`ErrorCode::ActionProhibited`] for one that is there.
    pub(crate) fn with(&self, certificate: &[u8]) -> Result<(Self, u8), ErrorCode> {
        if self.all.len() >= TRUST_ANCHORS_MAX || certificate.len() > TRUST_ANCHOR_LENGTH_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        let read = Certificate::read(certificate).map_err(|_| ErrorCode::PublicKeyInvalid)?;
        if !read.has_usual_key() {
            return Err(ErrorCode::PublicKeyInvalid);
        }
        let mut known = self.all.iter();
        if known.any(|anchor| anchor.certificate == certificate) {
            return Err(ErrorCode::ActionProhibited);
        }
        let is_free = |number: &u8| self.all.iter().all(|anchor| anchor.number != *number);
        let number = (1..=u8::MAX).find(is_free).ok_or(ErrorCode::DeviceMemory)?;
        let mut changed = self.clone();
        changed.all.push(Anchor {
            number,
            certificate: certificate.to_vec(),
        });
        changed.all.sort_by_key(|anchor| anchor.number);
        Ok((changed, number))
    }

    /// Without one.
    ///
    /// # Errors
    /// [`ErrorCode::ArgumentsBad`] when there is no such anchor, [`ErrorCode::ActionProhibited`] when nobody could connect afterwards.
    pub(crate) fn without(&self, number: u8) -> Result<Self, ErrorCode> {
        let mut changed = self.clone();
        changed.all.retain(|anchor| anchor.number != number);
        if changed.all.len() == self.all.len() {
            return Err(ErrorCode::ArgumentsBad);
        }
        match changed.is_required && changed.all.is_empty() {
            true => Err(ErrorCode::ActionProhibited),
            false => Ok(changed),
        }
    }

    /// The same, with or without a need for certificates.
    pub(crate) fn required(&self, is_required: bool) -> Self {
        Self {
            is_required,
            ..self.clone()
        }
    }

    /// Whether no trust anchor is registered.
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether clients must present a certificate.
    pub(crate) fn is_required(&self) -> bool {
        self.is_required
    }

    /// Whether certificates are required although no anchor could verify one. No command leads to
    /// this state, but stored clusters can be in it.
    pub(crate) fn needs_repair(&self) -> bool {
        self.is_required && self.all.is_empty()
    }

    /// Whether a connection with this client certificate, or with none, has full access.
    pub(crate) fn admit(&self, certificate: Option<&[u8]>, now: UnixMillis) -> bool {
        !self.is_required || certificate.is_some_and(|certificate| self.know(certificate, now))
    }

    /// What applications are told.
    pub(crate) fn show(&self) -> api::TrustAnchors {
        let anchors = self.all.iter().map(|anchor| api::TrustAnchor {
            number: anchor.number,
            certificate: anchor.certificate.clone(),
        });
        api::TrustAnchors {
            anchors: List(anchors.collect()),
            is_required: self.is_required,
        }
    }

    /// What a record holds of them.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.show().write(&mut out);
        out
    }

    /// Reads what [`Anchors::encode`] wrote.
    ///
    /// # Errors
    /// [`Malformed`] when this version did not.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let stored: api::TrustAnchors = reader.field()?;
        reader.end()?;
        let all = stored.anchors.0.into_iter().map(|anchor| Anchor {
            number: anchor.number,
            certificate: anchor.certificate,
        });
        Ok(Self {
            all: all.collect(),
            is_required: stored.is_required,
        })
    }

    /// Whether a program with this certificate may connect. An anchor vouches for it directly: there are no authorities between.
    pub(crate) fn know(&self, certificate: &[u8], now: UnixMillis) -> bool {
        Certificate::read(certificate).is_ok_and(|client| {
            let is_signed_by = |anchor: &Anchor| {
                let authority = Certificate::read(&anchor.certificate);
                authority.is_ok_and(|authority| {
                    authority.is_good_at(now) && client.is_signed_by(&authority)
                })
            };
            client.is_good_at(now)
                && client.may_prove_clients()
                && self.all.iter().any(is_signed_by)
        })
    }
}

#[cfg(test)]
mod tests;
