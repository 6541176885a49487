//! The model's regular expressions. Each matches the whole string, even if the model does not
//! anchor it.

use crate::patterns::is_tag_value;

/// `[2-7a-zA-Z]{11,16}` after `prefix`.
fn is_id(text: &str, prefix: &str) -> bool {
    let letter = |byte: u8| matches!(byte, b'2'..=b'7') || byte.is_ascii_alphabetic();
    (text.strip_prefix(prefix))
        .is_some_and(|rest| (11..=16).contains(&rest.len()) && rest.bytes().all(letter))
}

/// `[0-9a-fA-F]{8,17}` after `prefix`.
fn is_hexadecimal(text: &str, prefix: &str) -> bool {
    (text.strip_prefix(prefix)).is_some_and(|rest| {
        (8..=17).contains(&rest.len()) && rest.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

pub(super) fn is_cluster_id(text: &str) -> bool {
    is_id(text, "cluster-")
}

pub(super) fn is_hsm_id(text: &str) -> bool {
    is_id(text, "hsm-")
}

pub(super) fn is_backup_id(text: &str) -> bool {
    is_id(text, "backup-")
}

pub(super) fn is_resource_id(text: &str) -> bool {
    is_cluster_id(text) || is_backup_id(text)
}

pub(super) fn is_subnet_id(text: &str) -> bool {
    is_hexadecimal(text, "subnet-")
}

pub(super) fn is_eni_id(text: &str) -> bool {
    is_hexadecimal(text, "eni-")
}

pub(super) fn is_security_group(text: &str) -> bool {
    is_hexadecimal(text, "sg-")
}

/// The model's `vpc-[0-9a-fA-F]` matches only the start of a VPC id, so any number of digits is
/// accepted.
pub(super) fn is_vpc_id(text: &str) -> bool {
    let rest = text.strip_prefix("vpc-");
    rest.is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Returns the rest of a CloudHSM ARN after the service name.
fn after_partition(text: &str) -> Option<&str> {
    let partitions = ["arn:aws:cloudhsm:", "arn:aws-us-gov:cloudhsm:"];
    partitions
        .iter()
        .find_map(|partition| text.strip_prefix(partition))
}

/// Returns the resource of an ARN whose Region and account are well-formed.
fn resource(text: &str) -> Option<&str> {
    let (region, rest) = after_partition(text)?.split_once(':')?;
    let (account, resource) = rest.split_once(':')?;
    let is_account = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
    (is_region_of_arn(region) && is_account).then_some(resource)
}

pub(super) fn is_backup_arn(text: &str) -> bool {
    match resource(text) {
        Some(resource) => resource.strip_prefix("backup/").is_some_and(is_backup_id),
        None => is_backup_id(text),
    }
}

pub(super) fn is_arn(text: &str) -> bool {
    let Some((kind, id)) = resource(text).and_then(|resource| resource.split_once('/')) else {
        return false;
    };
    match kind {
        "backup" => is_backup_id(id),
        "cluster" => is_cluster_id(id),
        "hsm" => is_hsm_id(id),
        _ => false,
    }
}

/// `[a-z]{2}(-(…))?-(east|west|north|south|central){1,2}-\d`, where `…` is one of `qualifiers`.
fn is_region_with(text: &str, qualifiers: &[&str]) -> bool {
    let mut parts: Vec<&str> = text.split('-').collect();
    if parts.len() == 4 && parts.get(1).is_some_and(|kind| qualifiers.contains(kind)) {
        parts.remove(1);
    }
    let &[country, direction, number] = parts.as_slice() else {
        return false;
    };
    let directions = ["east", "west", "north", "south", "central"];
    let is_direction = |text: &str| directions.contains(&text);
    let is_pair = |text: &str| {
        let prefixes = directions.iter();
        prefixes
            .filter_map(|first| text.strip_prefix(first))
            .any(is_direction)
    };
    let is_country = country.len() == 2 && country.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_number = number.len() == 1 && number.bytes().all(|byte| byte.is_ascii_digit());
    is_country && is_number && (is_direction(direction) || is_pair(direction))
}

fn is_region_of_arn(text: &str) -> bool {
    is_region_with(text, &["gov", "isob", "iso"])
}

pub(super) fn is_region(text: &str) -> bool {
    is_region_with(text, &["gov"])
}

pub(super) fn is_zone(text: &str) -> bool {
    let zone = text.strip_suffix(|letter: char| letter.is_ascii_lowercase());
    zone.is_some_and(is_region)
}

pub(super) fn is_hsm_type(text: &str) -> bool {
    let Some((family, size)) = text.rsplit_once('.') else {
        return false;
    };
    let family = family.strip_prefix('p').unwrap_or(family);
    let mut rest = family.strip_prefix("hsm").unwrap_or_default().bytes();
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte == b'.';
    rest.next().is_some_and(|first| first.is_ascii_digit())
        && rest.all(is_letter)
        && !size.is_empty()
        && size.bytes().all(|byte| byte.is_ascii_alphabetic())
}

/// `[a-zA-Z0-9+-/=\s]*`, where `+-/` is a range.
pub(super) fn is_certificate(text: &str) -> bool {
    let is_letter = |letter: char| {
        letter.is_ascii_alphanumeric()
            || matches!(letter, '+'..='/' | '=')
            || letter.is_whitespace()
    };
    text.chars().all(is_letter)
}

pub(super) fn is_address(text: &str) -> bool {
    let part = |part: &str| {
        (1..=3).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit())
    };
    text.split('.').count() == 4 && text.split('.').all(part)
}

pub(super) fn is_field(text: &str) -> bool {
    let letter = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    !text.is_empty() && text.bytes().all(letter)
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// `.*`, where `.` matches anything but a line terminator.
pub(super) fn is_line(text: &str) -> bool {
    !text.contains(['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'])
}

pub(super) fn is_tag(text: &str) -> bool {
    is_tag_value(text)
}
