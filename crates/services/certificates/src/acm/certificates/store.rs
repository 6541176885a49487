//! The ARNs of certificates, their lookup for operations and for authorization, and their state.

use std::ops::ControlFlow;
use std::time::Duration;

use strongroom_aws::acm::{Arn, CertificateKeyPairOrigin};
use strongroom_aws::error::CertificateException;
use strongroom_aws::pem;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Entity, NamedResource, ResourceKeys, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable, refuse_with};
use strongroom_core::storage::records::{MetricDimension, MetricKind, Stored};
use strongroom_core::storage::repository::Series;
use strongroom_core::storage::scan;
use strongroom_core::threads::locks::LockClass;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::{dimension, note_sample};
use strongroom_pki::{Details, Serial};
use strongroom_store::Cursor;

use super::records::{ManagedRecord, RenewalFailureRecord, RequestedRecord};
use crate::acm_pca::queries::{CertificateQueries, scope};
use crate::acm_pca::records::{CertificateRecord, RETENTION, ResourceName, RevocationRecord};
use crate::acm_pca::{authority, expiry_time};

/// The maximum number of certificates of an account in a Region, as in AWS. Lists sort them all.
pub(crate) const CERTIFICATES_MAX: usize = 2500;
/// Serializes an account's new certificates, for their limit and their idempotency tokens.
pub(super) const CREATION_LOCK: LockClass = LockClass("acm:certificates");
// Condition keys.
pub(super) const NAMES_KEY: &str = "acm:domainnames";
pub(super) const ORIGIN_KEY: &str = "acm:certificatekeypairorigin";

/// ACM API, RequestCertificate: how long an idempotency token applies.
const TOKEN_LIFETIME: Duration = Duration::from_secs(60 * 60);
const RESOURCE_TYPE: &str = "certificate";
const DAY_SECONDS: u64 = 24 * 60 * 60;

/// A certificate with the version of its record.
pub(super) type Certificate = Stored<ManagedRecord>;

/// Returns the ARN of the certificate with this name.
pub(super) fn arn(name: &ResourceName) -> String {
    name.arn("acm", RESOURCE_TYPE)
}

/// Returns the target for the certificate with this ARN. Its names and origin are condition keys.
pub(super) fn target(arn: &Arn) -> Target<'_> {
    Target::Entity(Entity::WithKeys(arn.as_str(), look_up, condition_keys))
}

/// Returns the target for a certificate that has no id yet.
pub(super) fn new_target() -> Target<'static> {
    Target::Entity(Entity::Named("*", |call, id| {
        Ok(NamedResource {
            arn: arn(&authority::name_in(call, id.to_owned())),
            tags: Vec::new(),
            shared: None,
        })
    }))
}

/// Reads the caller's certificate. Errors: InvalidArnException, ResourceNotFoundException.
pub(super) fn find(call: &Call<'_>, arn: &Arn) -> Result<Certificate, Failure> {
    let arn = arn.as_str();
    if parse_arn(arn).is_none() {
        let message = format!("{arn} is not the ARN of a certificate.");
        return Err(refuse_with(CertificateException::InvalidArn, message));
    }
    let certificate = own(call, arn)?.ok_or_else(|| {
        let message = format!("There is no certificate {arn} in this account and Region.");
        refuse_with(CertificateException::ResourceNotFound, message)
    })?;
    call.note_resource(arn.to_owned());
    Ok(certificate)
}

/// Returns the certificate with this ARN in DER, if it can be read.
pub(crate) fn der(core: &Core, arn: &str) -> Option<Vec<u8>> {
    let stored: Certificate = core.records.keyed(&parse_arn(arn)?.parts()).ok()??;
    stored.record.content.path.first().map(|der| der.to_vec())
}

/// Returns the DNS names, or else the common name.
pub(super) fn domain_names(details: &Details) -> Vec<&str> {
    let mut names: Vec<&str> = details.hosts().collect();
    if names.is_empty() {
        names.extend(details.common_name());
    }
    names
}

/// Returns the certificate that a recent request with this hash created, or checks that the caller
/// has room for another. Hold [`CREATION_LOCK`]. Errors: LimitExceededException.
pub(super) async fn admit(
    call: &Call<'_>,
    request: Option<[u8; 32]>,
) -> Result<Option<ResourceName>, Failure> {
    let (core, leading) = (call.core, scope(&call.caller.account, &call.region));
    let now = core.env.clock.now();
    let (mut count, mut earlier) = (0, None);
    let read = |after: Option<&Cursor>, limit| {
        core.records
            .list_keyed::<ManagedRecord>(&leading, after, limit)
    };
    let take = |stored: Certificate| {
        let record = stored.record;
        let hash = record.requested.and_then(|requested| requested.request);
        if request.is_some()
            && hash == request
            && now < UnixMillis::from(record.created).plus(TOKEN_LIFETIME)
        {
            earlier = Some(record.name);
            return ControlFlow::Break(());
        }
        count += 1;
        ControlFlow::Continue(())
    };
    scan::each(None, read, take).await?;
    if earlier.is_none() && count >= CERTIFICATES_MAX {
        let message = format!(
            "An account can have {CERTIFICATES_MAX} certificates in a Region. Delete one first."
        );
        return Err(refuse_with(CertificateException::LimitExceeded, message));
    }
    Ok(earlier)
}

impl ManagedRecord {
    pub(super) fn arn(&self) -> String {
        arn(&self.name)
    }

    pub(super) fn origin(&self) -> CertificateKeyPairOrigin {
        match self.requested {
            Some(_) => CertificateKeyPairOrigin::AwsManaged,
            None => CertificateKeyPairOrigin::CustomerProvided,
        }
    }

    pub(super) fn details(&self) -> Result<Details, Failure> {
        let der = self.content.path.first().ok_or(Unreadable)?;
        Details::of_certificate(der).map_err(|_| Unreadable.into())
    }

    /// Returns the certificate in PEM, and its chain if it has one.
    pub(super) fn pem(&self) -> (String, Option<String>) {
        let path = self.content.path.iter();
        let mut blocks = path.map(|der| pem::encode(pem::CERTIFICATE, der));
        let certificate = blocks.next().unwrap_or_default();
        let chain: String = blocks.collect();
        (certificate, (!chain.is_empty()).then_some(chain))
    }

    /// Reads its revocation from its CA, so that every way of revoking counts.
    pub(super) fn revocation(&self, core: &Core) -> Result<Option<RevocationRecord>, Failure> {
        let Some(requested) = &self.requested else {
            return Ok(None);
        };
        let name = [
            requested.authority.id.as_bytes(),
            requested.serial.as_slice(),
        ];
        let stored = core.records.keyed::<RevocationRecord>(&name)?;
        Ok(stored.map(|stored| stored.record))
    }

    /// Returns whether it expired so long ago that its CA may have forgotten a revocation.
    pub(super) fn is_obsolete(&self, core: &Core) -> bool {
        UnixMillis::from(self.content.expires).plus(RETENTION) <= expiry_time(core)
    }

    /// Returns whether its CA is permanently deleted, and with it any revocation.
    pub(super) fn is_orphan(&self, core: &Core) -> Result<bool, Failure> {
        let Some(requested) = &self.requested else {
            return Ok(false);
        };
        Ok(core
            .records
            .authority_name(&requested.authority.id)?
            .is_none())
    }

    /// Returns why it cannot be renewed, or `None` if it is eligible.
    pub(super) fn ineligibility(&self, core: &Core) -> Result<Option<&'static str>, Failure> {
        Ok(match &self.requested {
            None => Some("it is imported. Import its successor under the same ARN"),
            Some(requested) if !requested.is_exported => {
                Some("it was never exported. Export it first")
            }
            Some(_) if self.is_obsolete(core) => {
                Some("it expired more than 30 days ago. Request a new one")
            }
            Some(_) => self
                .revocation(core)?
                .map(|_| "it is revoked. Request a new one"),
        })
    }

    /// Returns whether only the lack of an export makes it ineligible for renewal.
    pub(super) fn awaits_export(&self, core: &Core) -> Result<bool, Failure> {
        let requested = self.requested.as_ref();
        let is_pending = requested.is_some_and(|it| it.is_exportable && !it.is_exported);
        Ok(is_pending
            && !self.is_obsolete(core)
            && !self.is_orphan(core)?
            && self.revocation(core)?.is_none())
    }

    /// Returns the time and the cause of its last renewal, if that failed.
    pub(super) fn renewal_failure(&self) -> Option<(UnixMillis, &RenewalFailureRecord)> {
        let renewal = self.requested.as_ref()?.renewal.as_ref()?;
        Some((renewal.time.into(), renewal.failure.as_ref()?))
    }

    /// Records a sample of DaysToExpiry, which ends when the certificate expires.
    pub(super) fn sample(&self, core: &Core) {
        let (now, end) = (core.env.clock.now(), UnixMillis::from(self.content.expires));
        if end < now {
            return;
        }
        let dimensions = vec![dimension(MetricDimension::CertificateArn, self.arn())];
        let (account, region) = (self.name.account, &self.name.region);
        let series = Series::in_region(account, region, MetricKind::DaysToExpiry, dimensions);
        let days = end.since(now).as_secs() / DAY_SECONDS;
        note_sample(&core.measurements, series, now, days as f64);
    }
}

impl RequestedRecord {
    /// Returns the current certificate and its predecessors, newest first, as far as the CA still
    /// knows them and has not revoked them.
    pub(super) fn unrevoked(&self, core: &Core) -> Result<Vec<CertificateRecord>, Failure> {
        let (id, mut found) = (&self.authority.id, Vec::new());
        let predecessors = self.predecessors.iter().map(|serial| **serial);
        for serial in std::iter::once(self.serial).chain(predecessors) {
            let name = [id.as_bytes(), serial.as_slice()];
            if core.records.keyed::<RevocationRecord>(&name)?.is_none() {
                found.extend(core.records.certificate(id, Serial(serial))?);
            }
        }
        Ok(found)
    }
}

fn parse_arn(arn: &str) -> Option<ResourceName> {
    let (name, rest) = ResourceName::of_arn(arn, "acm", RESOURCE_TYPE)?;
    rest.is_empty().then_some(name)
}

fn own(call: &Call<'_>, arn: &str) -> Result<Option<Certificate>, Failure> {
    match parse_arn(arn) {
        Some(name) if name.account == call.caller.account && name.region == call.region => {
            call.core.records.keyed(&name.parts())
        }
        _ => Ok(None),
    }
}

fn look_up(call: &Call<'_>, arn: &str) -> Result<NamedResource, Failure> {
    Ok(NamedResource {
        arn: arn.to_owned(),
        tags: own(call, arn)?.map_or_else(Vec::new, |stored| stored.record.tags),
        shared: None,
    })
}

fn condition_keys(call: &Call<'_>, arn: &str) -> Result<ResourceKeys, Failure> {
    let Some(Stored { record, .. }) = own(call, arn)? else {
        return Ok(ResourceKeys::default());
    };
    let details = record.details()?;
    let names = domain_names(&details).into_iter();
    let hosts = names.map(str::to_ascii_lowercase).collect();
    let origin = record.origin().as_str().to_owned();
    Ok((vec![(ORIGIN_KEY, origin)], vec![(NAMES_KEY, hosts)]))
}
