//! The harm that operations on CAs and certificates can do, and the commands that undo it.

use strongroom_core::harm::Harm::{Destroyed, Reachable, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject};

pub(crate) const AUTHORITY_DELETED: Declaration =
    Declaration::named("ca_deleted", Destroyed, deleted_authority);
pub(crate) const CERTIFICATE_DELETED: Declaration = Declaration::new(Destroyed, |_| {
    Some(Description::new(
        "A certificate was deleted, with its private key.",
        None,
    ))
});
pub(crate) const ENDPOINT_DELETED: Declaration = Declaration::new(Destroyed, |_| {
    let sentence = "An ACME endpoint was deleted. Its clients can no longer renew certificates.";
    Some(Description::new(sentence, None))
});
pub(crate) const AUTHORITY_DISABLED: Declaration = Declaration::new(Unusable, disabled_authority);
pub(crate) const REVOKED: Declaration = Declaration::new(Unusable, |subject| {
    let description = Description::new("A certificate was revoked.", None);
    Some(description.naming(subject.parameter("certificateSerial")))
});
pub(crate) const ISSUER_ADDED: Declaration = Declaration::new(Reachable, |subject| {
    let sentence = "A CA has issued the certificate of a subordinate CA, whose holder can now issue certificates.";
    let is_of_authority = subject.parameter("templateArn")?.contains("SubordinateCA");
    (is_of_authority && subject.is_change()).then(|| Description::new(sentence, None))
});

fn deleted_authority(subject: &Subject<'_>) -> Option<Description> {
    let arn = subject.parameter("certificateAuthorityArn")?;
    Some(Description::new(
        "A certificate authority was deleted.",
        subject.aws(
            "acm-pca restore-certificate-authority",
            &[("certificate-authority-arn", arn)],
        ),
    ))
}

fn disabled_authority(subject: &Subject<'_>) -> Option<Description> {
    let arn = subject.parameter("certificateAuthorityArn")?;
    (subject.parameter("status")? == "DISABLED").then(|| {
        Description::new(
            "A certificate authority was disabled, and issues no certificates.",
            subject.aws(
                "acm-pca update-certificate-authority",
                &[("certificate-authority-arn", arn), ("status", "ACTIVE")],
            ),
        )
    })
}
