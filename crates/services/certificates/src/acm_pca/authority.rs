//! A stored CA: its lookup by ARN, its status, and the values derived from its record.

use strongroom_aws::acm_pca::{
    Arn, CertificateAuthorityConfiguration, CertificateAuthorityStatus, KeyAlgorithm,
};
use strongroom_aws::error::CertificateException;
use strongroom_aws::text::acm_pca as text;
use strongroom_aws::{pem, shape};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{
    Entity, NamedResource, Requester, ResourceRef, Target, Verdict,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable, refuse_with};
use strongroom_core::storage::records::Stored;
use strongroom_core::unsealed::Core;
use strongroom_crypto::signature::Curve;
use strongroom_pki::validity::rfc3339;
use strongroom_pki::{Csr, Issuer, KeyType, Serial, SignatureAlgorithm};

use super::records::{AuthorityRecord, ResourceName};
use super::{invalid_args, invalid_state, revoked_path};
use crate::acm_pca::queries::CertificateQueries;

const SERVICE: &str = "acm-pca";
const RESOURCE_TYPE: &str = "certificate-authority";
/// The usual types of key, the most common first. A CA can have those that are a [`KeyAlgorithm`].
pub(crate) const KEY_TYPES: [KeyType; 7] = [
    KeyType::Ec(Curve::P256),
    KeyType::Rsa(2048),
    KeyType::Ec(Curve::P384),
    KeyType::Rsa(3072),
    KeyType::Rsa(4096),
    KeyType::Ec(Curve::P521),
    KeyType::Ed25519,
];

/// A CA with the version of its record.
pub(crate) type Authority = Stored<AuthorityRecord>;

/// Returns the target for the CA with this ARN.
pub(super) fn target(arn: &Arn) -> Target<'_> {
    Target::Entity(Entity::Named(arn.as_str(), look_up))
}

/// Returns the target for a CA that has no id yet.
pub(super) fn new_target() -> Target<'static> {
    Target::Entity(Entity::Named("*", |call, id| {
        Ok(NamedResource {
            arn: name_in(call, id.to_owned()).arn(SERVICE, RESOURCE_TYPE),
            tags: Vec::new(),
            shared: None,
        })
    }))
}

/// Returns the ARN of the CA with this name.
pub(crate) fn arn(name: &ResourceName) -> String {
    name.arn(SERVICE, RESOURCE_TYPE)
}

/// Returns the name of a resource in the caller's account and Region.
pub(crate) fn name_in(call: &Call<'_>, id: String) -> ResourceName {
    ResourceName {
        account: call.caller.account,
        region: call.region.clone(),
        id,
    }
}

/// Reads the caller's CA. Errors: InvalidArnException, ResourceNotFoundException.
pub(crate) fn find(call: &Call<'_>, arn: &str) -> Result<Authority, Failure> {
    if parse_arn(arn).is_none() {
        let message = format!("{arn} is not the ARN of a certificate authority.");
        return Err(refuse_with(CertificateException::InvalidArn, message));
    }
    own(call, arn)?.ok_or_else(|| {
        let message = format!("There is no CA {arn} in this account and Region.");
        refuse_with(CertificateException::ResourceNotFound, message)
    })
}

/// Reads a CA, unless its restoration period is over.
pub(crate) fn read(core: &Core, name: &ResourceName) -> Result<Option<Authority>, Failure> {
    let stored = core.records.keyed::<AuthorityRecord>(&name.parts())?;
    Ok(stored.filter(|stored| !stored.record.is_purgeable(core)))
}

/// Returns whether the caller has `action` on a CA of its account, in any Region.
pub(super) fn may(call: &Call<'_>, action: &str, other: &AuthorityRecord) -> Result<bool, Failure> {
    let (requester, arn, region) = (Requester::of_call(call)?, other.arn(), &other.name.region);
    let allows = |resource_ref: ResourceRef<'_>| {
        let verdict = requester.decide(action, &resource_ref, &|_| {});
        verdict.map(|verdict| matches!(verdict, Verdict::Allowed))
    };
    // A decision on an ARN sees the Region of this call, so another Region needs its own.
    Ok(allows(ResourceRef::Own(&arn, &other.tags))?
        && (*region == call.region || allows(ResourceRef::OwnIn(region))?))
}

/// Returns ACM's name for a type of key.
pub(crate) fn key_algorithm(key: KeyType) -> String {
    let algorithm = match key {
        KeyType::Rsa(bits) => return format!("RSA_{bits}"),
        KeyType::Ed25519 => return "ED25519".to_owned(),
        KeyType::Ec(Curve::P256) => KeyAlgorithm::EcPrime256v1,
        KeyType::Ec(Curve::P384) => KeyAlgorithm::EcSecp384r1,
        KeyType::Ec(_) => KeyAlgorithm::EcSecp521r1,
    };
    algorithm.as_str().to_owned()
}

/// Returns the type of the key of a CA. Errors: InvalidArgsException.
pub(super) fn key_type(
    configuration: &CertificateAuthorityConfiguration,
) -> Result<KeyType, Failure> {
    let name = configuration.key_algorithm.as_str();
    let found = KEY_TYPES
        .into_iter()
        .find(|key| key_algorithm(*key) == name);
    found.ok_or_else(|| {
        let message = format!("The key algorithm {name} is not supported. Use RSA or EC.");
        invalid_args(message).into()
    })
}

/// Returns the name in the ARN of a CA.
pub(super) fn parse_arn(arn: &str) -> Option<ResourceName> {
    let (name, rest) = ResourceName::of_arn(arn, SERVICE, RESOURCE_TYPE)?;
    rest.is_empty().then_some(name)
}

fn own(call: &Call<'_>, arn: &str) -> Result<Option<Authority>, Failure> {
    match parse_arn(arn) {
        Some(name) if name.account == call.caller.account && name.region == call.region => {
            read(call.core, &name)
        }
        _ => Ok(None),
    }
}

/// Returns the ARN and the tags that policies see of a CA.
pub(crate) fn look_up(call: &Call<'_>, arn: &str) -> Result<NamedResource, Failure> {
    let found = own(call, arn)?;
    Ok(NamedResource {
        arn: arn.to_owned(),
        tags: found.map_or_else(Vec::new, |stored| stored.record.tags),
        shared: None,
    })
}

impl AuthorityRecord {
    /// Returns its ARN.
    pub(crate) fn arn(&self) -> String {
        arn(&self.name)
    }

    /// Returns the ARN of one of its certificates.
    pub(crate) fn certificate_arn(&self, serial: Serial) -> String {
        format!("{}/certificate/{serial}", self.arn())
    }

    /// Returns its status at `now`.
    pub(crate) fn status(&self, now: UnixMillis) -> CertificateAuthorityStatus {
        match self.expires {
            _ if self.restorable_until.is_some() => CertificateAuthorityStatus::Deleted,
            None => CertificateAuthorityStatus::PendingCertificate,
            Some(end) if UnixMillis::from(end) < now => CertificateAuthorityStatus::Expired,
            Some(_) if self.is_disabled => CertificateAuthorityStatus::Disabled,
            Some(_) => CertificateAuthorityStatus::Active,
        }
    }

    /// Errors: InvalidStateException unless its status is one of `allowed`.
    pub(crate) fn require_status(
        &self,
        core: &Core,
        allowed: &[CertificateAuthorityStatus],
    ) -> Result<(), Failure> {
        match self.status_mismatch(core, allowed) {
            None => Ok(()),
            Some(cause) if self.restorable_until.is_none() => Err(invalid_state(cause)),
            Some(cause) => Err(invalid_state(format!("{} {cause}", text::DELETED))),
        }
    }

    /// As [`Self::require_status`], for an operation whose message AWS begins with `summary`.
    pub(crate) fn require_status_or(
        &self,
        core: &Core,
        allowed: &[CertificateAuthorityStatus],
        summary: &str,
    ) -> Result<(), Failure> {
        match self.status_mismatch(core, allowed) {
            None => Ok(()),
            Some(cause) => Err(invalid_state(format!("{summary} {cause}"))),
        }
    }

    fn status_mismatch(
        &self,
        core: &Core,
        allowed: &[CertificateAuthorityStatus],
    ) -> Option<String> {
        let status = self.status(core.later_time());
        if allowed.contains(&status) {
            return None;
        }
        let allowed: Vec<&str> = allowed.iter().map(|status| status.as_str()).collect();
        Some(format!(
            "The CA {} is {}. This request needs it to be {}.",
            self.arn(),
            status.as_str(),
            allowed.join(" or ")
        ))
    }

    /// Returns it as the issuer of certificates other than its own. Errors: InvalidStateException
    /// unless it is active, and its path is already valid and not revoked.
    pub(crate) async fn active_issuer(&self, core: &Core) -> Result<Issuer, Failure> {
        self.require_status(core, &[CertificateAuthorityStatus::Active])?;
        let issuer = self.issuer()?;
        if core.env.clock.now().seconds() < issuer.validity.not_before {
            let start = rfc3339(issuer.validity.not_before);
            return Err(invalid_state(format!(
                "{} The certificate of {} is not valid before {start}.",
                text::CANNOT_ISSUE,
                issuer.last_to_begin()
            )));
        }
        match revoked_path::find(core, &self.name, &issuer).await? {
            Some(subject) => Err(invalid_state(format!(
                "{} The certificate of {subject} is revoked. The CA issues nothing until you \
                 import a certificate and chain without it.",
                text::CANNOT_ISSUE
            ))),
            None => Ok(issuer),
        }
    }

    pub(super) fn is_purgeable(&self, core: &Core) -> bool {
        self.restorable_until
            .is_some_and(|end| core.is_window_over(end))
    }

    pub(crate) fn configuration(&self) -> Result<CertificateAuthorityConfiguration, Failure> {
        shape::decode(&self.configuration).map_err(|_| Unreadable.into())
    }

    /// Returns the algorithm with which it signs unless a request names another.
    pub(crate) fn default_algorithm(&self) -> Result<SignatureAlgorithm, Failure> {
        let configuration = self.configuration()?;
        let key = key_type(&configuration)?;
        Ok(SignatureAlgorithm::new(
            configuration.signing_algorithm,
            key,
        )?)
    }

    pub(super) fn own_csr(&self) -> Result<Csr, Failure> {
        Csr::from_der(&self.csr).map_err(|_| Unreadable.into())
    }

    pub(crate) fn issuer(&self) -> Result<Issuer, Failure> {
        let path: Vec<&[u8]> = self.path.iter().map(|der| der.as_slice()).collect();
        let issuer = match path.is_empty() {
            true => Issuer::of_request(&self.own_csr()?),
            false => Issuer::of_path(&path),
        };
        issuer.map_err(|_| Unreadable.into())
    }

    /// Returns its path in PEM, without the first `skipped` certificates.
    pub(crate) fn path_pem(&self, skipped: usize) -> String {
        let certificates = self.path.iter().skip(skipped);
        certificates
            .map(|der| pem::encode(pem::CERTIFICATE, der))
            .collect()
    }
}
