//! A certificate as of now, in the terms that descriptions, lists and filters share.

use strongroom_aws::acm::{
    AcmCertificateMetadata, CertificateExport, CertificateStatus, CertificateType, DomainList,
    DomainNameString, ExtendedKeyUsageName, NullableBoolean, RenewalEligibility, RenewalStatus,
    RevocationReason, TStamp,
};
use strongroom_base::UnixMillis;
use strongroom_core::failure::Failure;
use strongroom_core::unsealed::Core;
use strongroom_pki::Details;

use super::records::ManagedRecord;
use super::store;
use crate::acm_pca::expiry_time;

/// A certificate without its chain and its key.
pub(super) struct Entry {
    pub arn: String,
    pub details: Details,
    pub metadata: AcmCertificateMetadata,
    pub revocation_reason: Option<RevocationReason>,
}

impl Entry {
    pub(super) fn of(core: &Core, record: &ManagedRecord) -> Result<Self, Failure> {
        let (requested, revocation) = (record.requested.as_ref(), record.revocation(core)?);
        let status = match revocation {
            Some(_) => CertificateStatus::Revoked,
            None if UnixMillis::from(record.content.expires) < expiry_time(core) => {
                CertificateStatus::Expired
            }
            None if record.is_orphan(core)? => CertificateStatus::Inactive,
            None => CertificateStatus::Issued,
        };
        let obtained = Some(TStamp(record.content.obtained.into()));
        let (kind, issued_at, imported_at) = match requested {
            Some(_) => (CertificateType::Private, obtained, None),
            None => (CertificateType::Imported, None, obtained),
        };
        let renewal = requested.and_then(|requested| requested.renewal.as_ref());
        let metadata = AcmCertificateMetadata {
            created_at: Some(TStamp(record.created.into())),
            exported: Some(NullableBoolean(requested.is_some_and(|it| it.is_exported))),
            imported_at,
            in_use: Some(NullableBoolean(false)),
            issued_at,
            renewal_eligibility: Some(match record.ineligibility(core)? {
                Some(_) => RenewalEligibility::Ineligible,
                None => RenewalEligibility::Eligible,
            }),
            revoked_at: revocation.as_ref().map(|it| TStamp(it.revoked.into())),
            status: Some(status),
            renewal_status: renewal.map(|renewal| match renewal.failure {
                Some(_) => RenewalStatus::Failed,
                None => RenewalStatus::Success,
            }),
            kind: Some(kind),
            export_option: Some(match requested.is_some_and(|it| it.is_exportable) {
                true => CertificateExport::Enabled,
                false => CertificateExport::Disabled,
            }),
            certificate_key_pair_origin: Some(record.origin()),
            ..AcmCertificateMetadata::default()
        };
        // Private CA has the same names, except CERTIFICATE_AUTHORITY_COMPROMISE.
        let reason =
            |name: &str| RevocationReason::named(name).unwrap_or(RevocationReason::CaCompromise);
        Ok(Self {
            arn: record.arn(),
            details: record.details()?,
            metadata,
            revocation_reason: revocation.map(|it| reason(&it.reason)),
        })
    }

    /// Returns the common name, or else the first DNS name.
    pub(super) fn domain_name(&self) -> Option<&str> {
        self.details
            .common_name()
            .or_else(|| self.details.hosts().next())
    }

    /// Returns the DNS names, or else the common name.
    pub(super) fn domain_names(&self) -> DomainList {
        let names = store::domain_names(&self.details).into_iter();
        DomainList(names.map(DomainNameString::from).collect())
    }

    pub(super) fn extended_key_usages(&self) -> Vec<ExtendedKeyUsageName> {
        let usages = self.details.extended_key_usages.iter();
        usages.filter_map(|usage| usage.name).collect()
    }

    pub(super) fn not_before(&self) -> TStamp {
        TStamp(UnixMillis(
            self.details.validity.not_before.saturating_mul(1000),
        ))
    }

    pub(super) fn not_after(&self) -> TStamp {
        TStamp(UnixMillis(
            self.details.validity.not_after.saturating_mul(1000),
        ))
    }
}
