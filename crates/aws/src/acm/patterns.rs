//! The patterns of the model, as predicates on a whole string.

pub(super) use crate::patterns::is_tag_value;
use crate::patterns::{is_arn_of, is_digits};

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

pub(super) fn is_domain_name(text: &str) -> bool {
    let is_valid = |label: &str| {
        is_label(label) && label.len() <= 63 && !label.starts_with('-') && !label.ends_with('-')
    };
    text.split('.').all(is_valid) && text.rsplit_once('.').is_some_and(|(_, top)| top.len() >= 2)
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
