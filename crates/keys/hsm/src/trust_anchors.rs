//! Trust anchors for mutual TLS: the CA certificates that client certificates are verified against.
//! They authenticate machines; users still have to log in.

use strongroom_base::UnixMillis;
use strongroom_crypto::certificate::Certificate;
use strongroom_key_protocol::application::{
    self as api, TRUST_ANCHOR_LENGTH_MAX, TRUST_ANCHORS_MAX,
};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Field, List, Malformed, Reader};

const FORMAT: u8 = 1;

/// The trust anchors of a cluster.
#[derive(Clone, Default)]
pub(crate) struct TrustAnchors {
    all: Vec<TrustAnchor>,
    /// Whether clients without a valid certificate are rejected.
    is_required: bool,
}

#[derive(Clone)]
struct TrustAnchor {
    number: u8,
    certificate: Vec<u8>,
}

impl TrustAnchors {
    /// Returns a copy with `certificate` added, and the number assigned to it: the lowest unused
    /// one.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if there are too many anchors or the certificate is too long,
    /// [`ErrorCode::PublicKeyInvalid`] if it is malformed or its key is unsupported, and
    /// [`ErrorCode::ActionProhibited`] if it is already registered.
    pub(crate) fn with(&self, certificate: &[u8]) -> Result<(Self, u8), ErrorCode> {
        if self.all.len() >= TRUST_ANCHORS_MAX || certificate.len() > TRUST_ANCHOR_LENGTH_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        let parsed = Certificate::read(certificate).map_err(|_| ErrorCode::PublicKeyInvalid)?;
        if !parsed.has_usual_key() {
            return Err(ErrorCode::PublicKeyInvalid);
        }
        let mut known = self.all.iter();
        if known.any(|anchor| anchor.certificate == certificate) {
            return Err(ErrorCode::ActionProhibited);
        }
        let is_free = |number: &u8| self.all.iter().all(|anchor| anchor.number != *number);
        let number = (1..=u8::MAX).find(is_free).ok_or(ErrorCode::DeviceMemory)?;
        let mut changed = self.clone();
        changed.all.push(TrustAnchor {
            number,
            certificate: certificate.to_vec(),
        });
        changed.all.sort_by_key(|anchor| anchor.number);
        Ok((changed, number))
    }

    /// Returns a copy without the anchor `number`.
    ///
    /// # Errors
    /// [`ErrorCode::ArgumentsBad`] if there is no such anchor, and [`ErrorCode::ActionProhibited`]
    /// if it is the last one and mTLS is enforced.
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

    /// Returns a copy with mTLS enforcement enabled or disabled.
    pub(crate) fn with_enforcement(&self, is_required: bool) -> Self {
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

    /// Whether certificates are required although no anchor can verify one: all have expired, or a
    /// stored cluster has none.
    pub(crate) fn needs_repair(&self, now: UnixMillis) -> bool {
        self.is_required && !self.has_valid_anchor(now)
    }

    /// Whether a connection without full access may send the commands that repair the anchors.
    pub(crate) fn admits_for_repair(&self, certificate: Option<&[u8]>, now: UnixMillis) -> bool {
        self.is_empty() || certificate.is_some_and(|client| self.trusts_for_repair(client, now))
    }

    /// Whether a connection with this client certificate, or with none, has full access.
    pub(crate) fn admits(&self, certificate: Option<&[u8]>, now: UnixMillis) -> bool {
        !self.is_required || certificate.is_some_and(|certificate| self.trusts(certificate, now))
    }

    /// Returns when each anchor expires, in milliseconds since the Unix epoch.
    pub(crate) fn expiries(&self) -> List<u64> {
        let millis = |ca: Certificate<'_>| u64::try_from(ca.expires().0).unwrap_or(0);
        List(self.certificates().map(millis).collect())
    }

    /// Converts to the form that clients receive.
    pub(crate) fn to_api(&self) -> api::TrustAnchors {
        let anchors = self.all.iter().map(|anchor| api::TrustAnchor {
            number: anchor.number,
            certificate: anchor.certificate.clone(),
        });
        api::TrustAnchors {
            anchors: List(anchors.collect()),
            is_required: self.is_required,
        }
    }

    /// Encodes the content of the stored record.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        self.to_api().write(&mut out);
        out
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// [`Malformed`] if the bytes are invalid or in an unknown format.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let stored: api::TrustAnchors = reader.field()?;
        reader.end()?;
        let all = stored.anchors.0.into_iter().map(|anchor| TrustAnchor {
            number: anchor.number,
            certificate: anchor.certificate,
        });
        Ok(Self {
            all: all.collect(),
            is_required: stored.is_required,
        })
    }

    /// Whether `certificate` is a valid client certificate that an anchor signed directly.
    /// Intermediate CAs are not supported.
    pub(crate) fn trusts(&self, certificate: &[u8], now: UnixMillis) -> bool {
        let valid = self.certificates().filter(|ca| ca.is_good_at(now));
        is_issued_by(valid, certificate, now)
    }

    /// Whether no anchor is valid, and one of them signed the valid client `certificate`. Without
    /// this fallback, the expiry of the last anchor would lock out the cluster and its backups.
    pub(crate) fn trusts_for_repair(&self, certificate: &[u8], now: UnixMillis) -> bool {
        !self.has_valid_anchor(now) && is_issued_by(self.certificates(), certificate, now)
    }

    fn has_valid_anchor(&self, now: UnixMillis) -> bool {
        self.certificates().any(|ca| ca.is_good_at(now))
    }

    fn certificates(&self) -> impl Iterator<Item = Certificate<'_>> {
        let anchors = self.all.iter();
        anchors.filter_map(|anchor| Certificate::read(&anchor.certificate).ok())
    }
}

/// Whether `certificate` is a valid client certificate that one of `issuers` signed.
fn is_issued_by<'c>(
    mut issuers: impl Iterator<Item = Certificate<'c>>,
    certificate: &[u8],
    now: UnixMillis,
) -> bool {
    Certificate::read(certificate).is_ok_and(|client| {
        client.is_good_at(now)
            && client.may_prove_clients()
            && issuers.any(|ca| client.is_signed_by(&ca))
    })
}

#[cfg(test)]
mod tests;
