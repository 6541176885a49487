//! The patterns of the model, as predicates on a whole string.

use crate::patterns::{is_arn_of, is_digits};
pub(super) use crate::patterns::{is_document, is_tag_value, is_word};

pub(super) fn is_arn(text: &str) -> bool {
    is_arn_of("acm", text) && text.split(':').nth(4) != Some("")
}

pub(super) fn is_endpoint_arn(text: &str) -> bool {
    resource("acm", text).is_some_and(|(region, resource)| {
        is_label(region) && resource.strip_prefix("acme-endpoint/").is_some_and(is_id)
    })
}

pub(super) fn is_validation_arn(text: &str) -> bool {
    is_child_arn("/acme-domain-validation/", text)
}

pub(super) fn is_binding_arn(text: &str) -> bool {
    is_child_arn("/acme-external-account-binding/", text)
}

pub(super) fn is_role_arn(text: &str) -> bool {
    resource("iam", text).is_some_and(|(region, resource)| {
        let name = resource.strip_prefix("role/").unwrap_or_default();
        region.is_empty() && !name.is_empty() && !name.contains(['\n', '\r'])
    })
}

pub(super) fn is_authority_arn(text: &str) -> bool {
    is_arn_of("acm-pca", text) && text.split(':').nth(4) != Some("")
}

pub(super) fn is_certificate_name(text: &str) -> bool {
    let is_valid = |label: &str| {
        is_id(label) && label.len() <= 63 && !label.starts_with('-') && !label.ends_with('-')
    };
    let name = text.strip_prefix("*.").unwrap_or(text);
    name.split('.').all(is_valid) && name.rsplit_once('.').is_some_and(|(_, top)| top.len() >= 2)
}

pub(super) fn is_serial_number(text: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let is_byte = |pair: &str| pair.len() == 2 && pair.bytes().all(is_digit);
    text.contains(':') && text.split(':').all(is_byte)
}

// Only responses have these three, so their frames are enough.
pub(super) fn is_certificate(text: &str) -> bool {
    is_chain(text) && text.matches("-----BEGIN ").count() == 1
}

pub(super) fn is_chain(text: &str) -> bool {
    text.starts_with("-----BEGIN CERTIFICATE-----")
}

pub(super) fn is_private_key(text: &str) -> bool {
    text.trim_end().ends_with(" PRIVATE KEY-----")
}

pub(super) fn is_zone_id(text: &str) -> bool {
    let rest = text.strip_prefix('Z').unwrap_or_default();
    !rest.is_empty() && (rest.bytes()).all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9'))
}

fn is_child_arn(infix: &str, text: &str) -> bool {
    text.rsplit_once(infix)
        .is_some_and(|(endpoint, id)| is_endpoint_arn(endpoint) && is_id(id))
}

/// Returns the Region and the resource of an ARN of `service` that has an account.
fn resource<'t>(service: &str, text: &'t str) -> Option<(&'t str, &'t str)> {
    let mut parts = text.strip_prefix("arn:aws")?.splitn(5, ':');
    let (partition, named, region) = (parts.next()?, parts.next()?, parts.next()?);
    let (account, resource) = (parts.next()?, parts.next()?);
    let is_partition = (partition.bytes()).all(|byte| matches!(byte, b'a'..=b'z' | b'-'));
    (is_partition && named == service && account.len() == 12 && is_digits(account))
        .then_some((region, resource))
}

fn is_label(text: &str) -> bool {
    is_id(text) && !text.bytes().any(|byte| byte.is_ascii_uppercase())
}

fn is_id(text: &str) -> bool {
    !text.is_empty() && (text.bytes()).all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}
