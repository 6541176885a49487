//! The harm that operations on CAs can do, and the commands that undo it.

use strongroom_audit::Value;
use strongroom_core::harm::Harm::{Destroyed, Reachable, Unusable};
use strongroom_core::harm::{Declaration, Description, NAMES_SHOWN_MAX, Subject, enumerate};
use strongroom_pki::{Details, Serial, crl};

use super::authority;
use super::queries::CertificateQueries;
use super::revocation::SAME_KEY;

pub(crate) const AUTHORITY_DELETED: Declaration =
    Declaration::named("ca_deleted", Destroyed, deleted_authority);
pub(crate) const AUTHORITY_DISABLED: Declaration = Declaration::new(Unusable, disabled_authority);
pub(crate) const REVOKED: Declaration = Declaration::new(Unusable, |subject| {
    let description = of_certificate(subject, issued(subject), "was revoked");
    Some(description.naming(serial_of(subject)))
});
pub(crate) const ISSUER_ADDED: Declaration = Declaration::new(Reachable, added_issuer);

/// The longest name in a sentence. A requester chooses it.
const NAME_CHARS_MAX: usize = 253;

fn deleted_authority(subject: &Subject<'_>) -> Option<Description> {
    let (arn, name) = authority_of(subject)?;
    let undo = subject.aws(
        "acm-pca restore-certificate-authority",
        &[("certificate-authority-arn", arn)],
    );
    let sentence = format!("The certificate authority {name} was deleted.");
    Some(Description::new(sentence, undo).naming([name.as_str()]))
}

fn disabled_authority(subject: &Subject<'_>) -> Option<Description> {
    subject
        .parameter("status")
        .filter(|status| *status == "DISABLED")?;
    let (arn, name) = authority_of(subject)?;
    let undo = subject.aws(
        "acm-pca update-certificate-authority",
        &[("certificate-authority-arn", arn), ("status", "ACTIVE")],
    );
    let sentence =
        format!("The certificate authority {name} was disabled, and issues no certificates.");
    Some(Description::new(sentence, undo).naming([name.as_str()]))
}

fn added_issuer(subject: &Subject<'_>) -> Option<Description> {
    subject
        .parameter("templateArn")
        .filter(|arn| arn.contains("SubordinateCA") && subject.is_change())?;
    let (arn, name) = authority_of(subject)?;
    let holder = subject
        .noted("subject")
        .and_then(Value::as_text)
        .unwrap_or_default();
    let sentence = format!(
        "The certificate authority {name} has certified the subordinate CA {holder}, whose holder can now issue certificates."
    );
    let undo = subject.response("certificateArn").map(|certificate| {
        let options = [
            ("certificate-authority-arn", arn),
            ("certificate-serial", last_part(certificate)),
            ("revocation-reason", "UNSPECIFIED"),
        ];
        subject.aws("acm-pca revoke-certificate", &options)
    });
    Some(Description::new(sentence, undo).naming([name.as_str(), holder]))
}

/// Names the call's certificate by its hosts, or else by its common name, serial number or ID.
pub(crate) fn of_certificate(
    subject: &Subject<'_>,
    der: Option<Vec<u8>>,
    event: &str,
) -> Description {
    let details = der.and_then(|der| Details::of_certificate(&der).ok());
    let hosts = details.iter().flat_map(|details| {
        let common_name = details
            .common_name()
            .filter(|_| details.hosts().next().is_none());
        details.hosts().chain(common_name)
    });
    let names = Vec::from_iter(hosts.take(NAMES_SHOWN_MAX + 1).map(shortened));
    let name = match (names.is_empty(), serial_of(subject)) {
        (false, _) => format!("for {}", enumerate(&names)),
        (true, Some(serial)) => serial.to_owned(),
        (true, None) => last_part(subject.arn()).to_owned(),
    };
    Description::new(format!("The certificate {name} {event}."), None)
        .naming(names.iter().map(String::as_str))
}

fn serial_of<'s>(subject: &'s Subject<'_>) -> Option<&'s str> {
    let text = subject.parameter("certificateSerial")?;
    Some(text.strip_prefix(SAME_KEY).unwrap_or(text))
}

/// Returns the certificate with the call's serial number in DER.
fn issued(subject: &Subject<'_>) -> Option<Vec<u8>> {
    let (core, serial) = (subject.core?, serial_of(subject)?);
    let serial = Serial(crl::serial_number(serial)?.try_into().ok()?);
    let issuer = authority::parse_arn(subject.arn())?;
    Some(core.records.certificate(&issuer.id, serial).ok()??.der)
}

/// Returns the ARN of the call's CA, and its subject or else its ID.
fn authority_of<'s>(subject: &'s Subject<'_>) -> Option<(&'s str, String)> {
    let arn = subject.parameter("certificateAuthorityArn")?;
    let read = || {
        let stored = authority::read(subject.core?, &authority::parse_arn(arn)?).ok()??;
        Some(shortened(&stored.record.issuer().ok()?.subject()))
    };
    Some((arn, read().unwrap_or_else(|| last_part(arn).to_owned())))
}

fn shortened(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}

/// Returns the ID in an ARN.
pub(crate) fn last_part(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}
