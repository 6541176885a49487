//! Finds the certificates that were ordered from an endpoint's current CA or a former one.

use std::iter;

use strongroom_core::failure::Failure;
use strongroom_pki::{Serial, Summary};

use super::{Account, Request};
use crate::acm::resources;
use crate::acm_pca::authority;
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::records::{AuthorityRecord, CertificateRecord, ResourceName};

/// A certificate that an ACME account ordered, with its CA.
pub(super) struct Issued {
    pub(super) authority: AuthorityRecord,
    pub(super) certificate: CertificateRecord,
}

impl Issued {
    pub(super) fn find(request: &Request<'_>, serial: Serial) -> Result<Option<Self>, Failure> {
        let endpoint = &request.endpoint.record;
        let former = endpoint.former_authorities.iter().flatten();
        for id in iter::once(&endpoint.authority.id).chain(former) {
            let found = request.core.records.certificate(id, serial)?;
            let Some(certificate) = found.filter(|it| it.acme_account.is_some()) else {
                continue;
            };
            let name = ResourceName {
                id: id.clone(),
                ..endpoint.authority.clone()
            };
            return Ok(authority::read(request.core, &name)?.map(|stored| Self {
                authority: stored.record,
                certificate,
            }));
        }
        Ok(None)
    }

    pub(super) fn is_owned_by(&self, account: &Account) -> bool {
        self.certificate.acme_account.as_ref() == Some(&account.record.id)
    }

    /// Returns the account that ordered it, unless that belongs to another endpoint of the CA or was
    /// lost in a restore.
    pub(super) fn owner(&self, request: &Request<'_>) -> Result<Option<Account>, Failure> {
        let id = self.certificate.acme_account.as_deref().unwrap_or_default();
        resources::child(request.core, request.name(), id)
    }

    /// Returns the identifiers of its order.
    pub(super) fn names(&self) -> Result<Vec<String>, Failure> {
        let summary = Summary::of_certificate(&self.certificate.der)?;
        let names = summary.names.iter().filter_map(|name| name.split_once(':'));
        Ok(names.map(|(_, value)| value.to_owned()).collect())
    }
}
