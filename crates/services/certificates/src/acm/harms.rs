//! The harm that operations on managed certificates and ACME endpoints can do.

use strongroom_core::harm::Harm::{Destroyed, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject};

use super::certificates::store;
use crate::acm_pca::harms::{last_part, of_certificate};

pub(super) const CERTIFICATE_DELETED: Declaration = Declaration::new(Destroyed, |subject| {
    describe(subject, "was deleted, with its private key")
});
pub(super) const REVOKED: Declaration =
    Declaration::new(Unusable, |subject| describe(subject, "was revoked"));
pub(super) const ENDPOINT_DELETED: Declaration = Declaration::new(Destroyed, |subject| {
    // The deletion of an endpoint that does not exist succeeds, and commits nothing.
    subject.core?;
    let id = last_part(subject.arn());
    let sentence = format!(
        "The ACME endpoint {id} was deleted. Its clients can no longer renew certificates."
    );
    Some(Description::new(sentence, None))
});

fn describe(subject: &Subject<'_>, event: &str) -> Option<Description> {
    let der = store::der(subject.core?, subject.arn());
    Some(of_certificate(subject, der, event))
}
