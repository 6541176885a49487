//! Distinguished names and general names: conversion from the API's shapes, and validation.

use std::collections::BTreeSet;
use std::net::IpAddr;

use der::asn1::{Any, Ia5String, ObjectIdentifier, PrintableString};
use der::oid::db::{rfc3280, rfc4519};
use der::{Decode, Encode, Tag, Tagged};
use strongroom_aws::acm_pca as wire;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::ext::pkix::name::{DirectoryString, EdiPartyName, GeneralName, OtherName};
use x509_cert::name::{Name, RdnSequence, RelativeDistinguishedName};

use crate::error::Error;

/// RFC 5280, appendix A.1: id-at-pseudonym.
pub(crate) const PSEUDONYM: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.65");
const DNS_NAME_BYTES_MAX: usize = 253;
const DNS_LABEL_BYTES_MAX: usize = 63;

/// Converts a subject. Empty members are omitted, because X.509 has no empty attributes.
pub(crate) fn subject(subject: &wire::ASN1Subject) -> Result<Name, Error> {
    macro_rules! attributes {
        ($($member:ident: $oid:expr),+) => {
            [$(($oid, subject.$member.as_ref().map_or("", |text| text.as_str()))),+]
        };
    }
    let standard = attributes!(
        country: rfc4519::C,
        organization: rfc4519::O,
        organizational_unit: rfc4519::OU,
        distinguished_name_qualifier: rfc4519::DN_QUALIFIER,
        state: rfc4519::ST,
        common_name: rfc4519::CN,
        serial_number: rfc4519::SERIAL_NUMBER,
        locality: rfc4519::L,
        title: rfc4519::TITLE,
        surname: rfc4519::SN,
        given_name: rfc4519::GIVEN_NAME,
        initials: rfc4519::INITIALS,
        pseudonym: PSEUDONYM,
        generation_qualifier: rfc4519::GENERATION_QUALIFIER
    );
    let mut attributes = standard.to_vec();
    attributes.retain(|(_, value)| !value.is_empty());
    if let Some(custom) = &subject.custom_attributes {
        if !attributes.is_empty() {
            return Err(Error::argument(
                "A subject cannot have both CustomAttributes and standard attributes. List all \
                 attributes in CustomAttributes.",
            ));
        }
        for attribute in &custom.0 {
            let oid = object_identifier(&attribute.object_identifier)?;
            attributes.push((oid, attribute.value.as_str()));
        }
    }
    let name = distinguished_name(&attributes)?;
    check_subject(&name).map_err(Error::Argument)?;
    Ok(name)
}

/// Returns a name with one attribute in each relative distinguished name.
pub(crate) fn distinguished_name(attributes: &[(ObjectIdentifier, &str)]) -> der::Result<Name> {
    let mut sequence = RdnSequence::default();
    for &(oid, text) in attributes {
        let value = match oid {
            rfc4519::C | rfc4519::DN_QUALIFIER | rfc4519::SERIAL_NUMBER => {
                Any::encode_from(&PrintableString::new(text)?)?
            }
            rfc4519::DC | rfc3280::EMAIL_ADDRESS => Any::encode_from(&Ia5String::new(text)?)?,
            _ => Any::encode_from(&text.to_owned())?,
        };
        let attribute = AttributeTypeAndValue { oid, value };
        sequence.push(RelativeDistinguishedName::try_from(vec![attribute])?);
    }
    Name::from_der(&sequence.to_der()?)
}

pub(crate) fn object_identifier(
    text: &wire::CustomObjectIdentifier,
) -> Result<ObjectIdentifier, Error> {
    let text = text.as_str();
    ObjectIdentifier::new(text).map_err(|_| {
        Error::argument(format!(
            "The object identifier {text} is not supported. It needs at least three arcs, each \
             below 2^32."
        ))
    })
}

pub(crate) fn general_name(name: &wire::GeneralName) -> Result<GeneralName, Error> {
    let mut choices = Vec::new();
    if let Some(other) = &name.other_name {
        choices.push(GeneralName::OtherName(OtherName {
            type_id: object_identifier(&other.type_id)?,
            value: Any::encode_from(&other.value.as_str().to_owned())?,
        }));
    }
    if let Some(address) = &name.rfc822_name {
        choices.push(GeneralName::Rfc822Name(ascii(address.as_str())?));
    }
    if let Some(host) = &name.dns_name {
        choices.push(GeneralName::DnsName(ascii(host.as_str())?));
    }
    if let Some(directory) = &name.directory_name {
        choices.push(GeneralName::DirectoryName(subject(directory)?));
    }
    if let Some(party) = &name.edi_party_name {
        let text = |text: &wire::String256| DirectoryString::Utf8String(text.as_str().to_owned());
        choices.push(GeneralName::EdiPartyName(EdiPartyName {
            name_assigner: party.name_assigner.as_ref().map(text),
            party_name: text(&party.party_name),
        }));
    }
    if let Some(uri) = &name.uniform_resource_identifier {
        choices.push(GeneralName::UniformResourceIdentifier(ascii(uri.as_str())?));
    }
    if let Some(address) = &name.ip_address {
        let text = address.as_str();
        let invalid = |_| Error::argument(format!("{text:?} is not an IP address."));
        choices.push(text.parse::<IpAddr>().map_err(invalid)?.into());
    }
    if let Some(id) = &name.registered_id {
        choices.push(GeneralName::RegisteredId(object_identifier(id)?));
    }
    let [choice] = <[GeneralName; 1]>::try_from(choices)
        .map_err(|_| Error::argument("A GeneralName must have exactly one member."))?;
    check_general_name(&choice).map_err(Error::Argument)?;
    Ok(choice)
}

pub(crate) fn ascii(text: &str) -> Result<Ia5String, Error> {
    Ia5String::new(text).map_err(|_| {
        Error::argument(format!(
            "{text:?} is not ASCII. Write international names in Punycode."
        ))
    })
}

/// Rejects control characters, at which some verifiers truncate a name.
pub(crate) fn check_subject(name: &Name) -> Result<(), String> {
    let has_control = |attribute: &AttributeTypeAndValue| match attribute.value.tag() {
        Tag::BmpString => (attribute.value.value().chunks(2)).any(|c| matches!(c, [0, ..0x20])),
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::TeletexString => {
            attribute.value.value().iter().any(u8::is_ascii_control)
        }
        _ => false,
    };
    match name.iter().any(has_control) {
        true => Err("The subject contains a control character.".to_owned()),
        false => Ok(()),
    }
}

/// Checks the syntax of a subject alternative name (RFC 5280 §4.2.1.6).
pub(crate) fn check_general_name(name: &GeneralName) -> Result<(), String> {
    let is_split_by = |text: &str, separator| {
        let parts = text.split_once(separator);
        text.bytes().all(|byte| byte.is_ascii_graphic())
            && parts.is_some_and(|(first, rest)| !first.is_empty() && !rest.is_empty())
    };
    match name {
        GeneralName::DnsName(host) if !is_dns_name(host.as_str()) => {
            Err(format!("{:?} is not a DNS name.", host.as_str()))
        }
        GeneralName::Rfc822Name(address) if !is_split_by(address.as_str(), '@') => {
            Err(format!("{:?} is not an email address.", address.as_str()))
        }
        GeneralName::UniformResourceIdentifier(uri) if !is_split_by(uri.as_str(), ':') => {
            Err(format!("{:?} is not an absolute URI.", uri.as_str()))
        }
        GeneralName::IpAddress(address) if !matches!(address.as_bytes().len(), 4 | 16) => {
            Err("An IP address must have 4 or 16 bytes.".to_owned())
        }
        GeneralName::DirectoryName(directory) => check_subject(directory),
        _ => Ok(()),
    }
}

/// Returns whether `name` is a DNS name, optionally with a leading wildcard label. Underscores are
/// accepted, because internal networks use them.
pub(crate) fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=DNS_LABEL_BYTES_MAX).contains(&label.len())
            && (label.bytes()).all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let labels = name.strip_prefix("*.").unwrap_or(name);
    name.len() <= DNS_NAME_BYTES_MAX && labels.split('.').all(is_label)
}

/// Returns whether two names have the same attributes. Another CA may reorder them, or change
/// their string type.
pub(crate) fn have_same_attributes(first: &Name, second: &Name) -> bool {
    let sorted = |name: &Name| {
        let attributes = name.iter().map(|it| (it.oid, it.value.value().to_vec()));
        let mut attributes: Vec<_> = attributes.collect();
        attributes.sort();
        attributes
    };
    sorted(first) == sorted(second)
}

/// Returns whether a verifier could take one name for the other.
pub(crate) fn may_be_confused(first: &Name, second: &Name) -> bool {
    let set = |name: &Name| name.iter().map(folded).collect::<BTreeSet<_>>();
    set(first) == set(second)
}

/// Prepares an attribute for comparison. RFC 5280 §7.1 ignores string types, case and extra spaces.
pub(crate) fn folded(attribute: &AttributeTypeAndValue) -> (ObjectIdentifier, String) {
    let text = text(attribute);
    let words: Vec<&str> = text.split_whitespace().collect();
    (attribute.oid, words.join(" ").to_lowercase())
}

pub(crate) fn text(attribute: &AttributeTypeAndValue) -> String {
    match DirectoryString::try_from(&attribute.value) {
        Ok(text) => String::from(text),
        Err(_) => String::from_utf8_lossy(attribute.value.value()).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::is_dns_name;

    #[test]
    fn dns_names_have_plain_labels_and_at_most_a_leading_wildcard() {
        for name in ["a", "a.example", "*.a.example", "_srv.A-1.example"] {
            assert!(is_dns_name(name), "{name}");
        }
        let long = "a".repeat(64);
        for name in [
            "", "*", "a.", "a..b", "a.*.b", "*a.b", "a b", "-a.b", "a-.b", "a\0.b", &long,
        ] {
            assert!(!is_dns_name(name), "{name}");
        }
    }
}
