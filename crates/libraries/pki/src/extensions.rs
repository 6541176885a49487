//! A set of certificate extensions, and its conversion from the API's shapes.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use der::asn1::{Any, AnyRef, BitStringRef, ObjectIdentifier, OctetString};
use der::oid::AssociatedOid;
use der::oid::db::rfc5280;
use der::{Decode, DecodeOwned, Encode, Tag, Tagged};
use strongroom_aws::acm_pca as wire;
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::certpolicy::{PolicyInformation, PolicyQualifierInfo};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{
    AccessDescription, AuthorityInfoAccessSyntax, BasicConstraints, CertificatePolicies,
    CrlDistributionPoints, ExtendedKeyUsage, InhibitAnyPolicy, KeyUsage, KeyUsages,
    NameConstraints, PolicyConstraints, PolicyMappings, SubjectAltName, SubjectInfoAccessSyntax,
};

use crate::error::Error;
use crate::names;
use crate::path::{NETSCAPE_CERTIFICATE_TYPE, PROXY, RESOURCES};

/// The maximum number of extensions in a CSR or in ApiPassthrough.
const EXTENSIONS_MAX: usize = 160;

const SMART_CARD_LOGIN: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.311.20.2.2");
const DOCUMENT_SIGNING: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.311.10.3.12");
const CERTIFICATE_TRANSPARENCY: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.3.6.1.4.1.11129.2.4.4");
const RPKI_MANIFEST: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.48.10");
const RPKI_NOTIFY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.48.13");

/// The extensions that only a CA certificate has.
const AUTHORITY_ONLY: [ObjectIdentifier; 4] = [
    NameConstraints::OID,
    PolicyConstraints::OID,
    PolicyMappings::OID,
    InhibitAnyPolicy::OID,
];

/// Extensions with distinct identifiers (RFC 5280 §4.2).
#[derive(Clone, Debug, Default)]
pub(crate) struct Extensions(Vec<Extension>);

impl Extensions {
    /// Validates extensions that a client supplied. Returns the reason if they are unacceptable.
    pub(crate) fn checked(list: Vec<Extension>) -> Result<Self, String> {
        if list.len() > EXTENSIONS_MAX {
            return Err(format!("There are more than {EXTENSIONS_MAX} extensions."));
        }
        let mut extensions = Self::default();
        for extension in list {
            let id = extension.extn_id;
            if extensions.find(id).is_some() {
                return Err(format!("The extension {id} occurs twice."));
            }
            let extension = Some(extension).filter(is_well_formed).and_then(canonical);
            let malformed = || format!("The extension {id} is empty or malformed.");
            extensions.0.push(extension.ok_or_else(malformed)?);
        }
        if let Some(SubjectAltName(names)) = extensions.get::<SubjectAltName>() {
            names.iter().try_for_each(names::check_general_name)?;
        }
        Ok(extensions)
    }

    /// Converts the extensions of ApiPassthrough.
    pub(crate) fn of_passthrough(api: &wire::Extensions) -> Result<Self, Error> {
        let mut list = Vec::new();
        if let Some(policies) = &api.certificate_policies {
            let policies = try_map(&policies.0, policy)?;
            list.push(non_critical(&CertificatePolicies(policies))?);
        }
        if let Some(usages) = &api.extended_key_usage {
            let usages = try_map(&usages.0, extended_key_usage)?;
            list.push(non_critical(&ExtendedKeyUsage(usages))?);
        }
        if let Some(usage) = &api.key_usage {
            list.push(critical(&key_usage(usage))?);
        }
        if let Some(names) = &api.subject_alternative_names {
            let names = try_map(&names.0, names::general_name)?;
            list.push(non_critical(&SubjectAltName(names))?);
        }
        if let Some(extensions) = &api.custom_extensions {
            list.extend(try_map(&extensions.0, custom)?);
        }
        Self::checked(list).map_err(Error::Argument)
    }

    /// Returns the extensions that a CA requests for itself.
    pub(crate) fn of_authority(api: Option<&wire::CsrExtensions>) -> Result<Self, Error> {
        let mut list = vec![critical(&BasicConstraints {
            ca: true,
            path_len_constraint: None,
        })?];
        if let Some(usage) = api.and_then(|api| api.key_usage.as_ref()) {
            list.push(critical(&key_usage(usage))?);
        }
        let access = api.and_then(|api| api.subject_information_access.as_ref());
        if let Some(access) = access.filter(|access| !access.0.is_empty()) {
            let access = try_map(&access.0, access_description)?;
            list.push(non_critical(&SubjectInfoAccessSyntax(access))?);
        }
        Self::checked(list).map_err(Error::Argument)
    }

    pub(crate) fn find(&self, id: ObjectIdentifier) -> Option<&Extension> {
        self.0.iter().find(|extension| extension.extn_id == id)
    }

    /// Decodes an extension. [`Extensions::checked`] has rejected malformed ones of the types that
    /// decisions depend on.
    pub(crate) fn get<T: AssociatedOid + DecodeOwned>(&self) -> Option<T> {
        T::from_der(self.find(T::OID)?.extn_value.as_bytes()).ok()
    }

    /// Adds `extension`, unless one with its identifier is present.
    pub(crate) fn add(&mut self, extension: Extension) {
        if self.find(extension.extn_id).is_none() {
            self.0.push(extension);
        }
    }

    pub(crate) fn set_critical(&mut self, id: ObjectIdentifier) {
        for extension in self.0.iter_mut().filter(|it| it.extn_id == id) {
            extension.critical = true;
        }
    }

    /// Returns whether the extensions claim a capability that only a CA may have.
    pub(crate) fn are_for_authority(&self) -> bool {
        self.get::<BasicConstraints>().is_some_and(|it| it.ca)
            || (self.get::<KeyUsage>()).is_some_and(|it| it.key_cert_sign() || it.crl_sign())
            || AUTHORITY_ONLY.iter().any(|id| self.find(*id).is_some())
    }

    pub(crate) fn as_slice(&self) -> &[Extension] {
        &self.0
    }

    pub(crate) fn into_vec(self) -> Vec<Extension> {
        self.0
    }
}

pub(crate) fn non_critical<T: AssociatedOid + Encode>(value: &T) -> der::Result<Extension> {
    Ok(Extension {
        extn_id: T::OID,
        critical: false,
        extn_value: OctetString::new(value.to_der()?)?,
    })
}

pub(crate) fn critical<T: AssociatedOid + Encode>(value: &T) -> der::Result<Extension> {
    Ok(Extension {
        critical: true,
        ..non_critical(value)?
    })
}

/// Returns whether verifiers reject a CA certificate that has `extension`. They tolerate empty
/// lists, and ignore the extensions that they do not decode.
pub(crate) fn invalidates_authority(extension: &Extension) -> bool {
    let elements = Vec::<AnyRef<'_>>::from_der(extension.extn_value.as_bytes());
    let is_empty = elements.as_ref().is_ok_and(Vec::is_empty);
    match extension.extn_id {
        ExtendedKeyUsage::OID | CertificatePolicies::OID => !is_empty && !is_well_formed(extension),
        // The names are not decoded, because Windows CAs write URLs that are not ASCII.
        CrlDistributionPoints::OID => {
            let is_point = |it: &AnyRef<'_>| it.tag() == Tag::Sequence && !it.value().is_empty();
            !elements.is_ok_and(|list| list.iter().all(is_point))
        }
        PolicyConstraints::OID | NETSCAPE_CERTIFICATE_TYPE => !is_well_formed(extension),
        // The names are not decoded, because an otherName may have a `2.25.UUID`.
        SubjectAltName::OID => {
            !elements.is_ok_and(|list| list.iter().all(|it| it.tag().is_context_specific()))
        }
        id => id == PROXY || (RESOURCES.contains(&id) && elements.is_err()),
    }
}

fn is_well_formed(extension: &Extension) -> bool {
    let value = extension.extn_value.as_bytes();
    match extension.extn_id {
        BasicConstraints::OID => BasicConstraints::from_der(value).is_ok(),
        KeyUsage::OID => KeyUsage::from_der(value).is_ok_and(|it| !it.0.is_empty()),
        ExtendedKeyUsage::OID => Vec::<AnyRef<'_>>::from_der(value)
            .is_ok_and(|list| !list.is_empty() && list.iter().all(is_identifier)),
        SubjectAltName::OID => SubjectAltName::from_der(value).is_ok_and(|it| !it.0.is_empty()),
        NameConstraints::OID => NameConstraints::from_der(value).is_ok_and(|it| {
            let mut subtrees = it
                .permitted_subtrees
                .iter()
                .chain(&it.excluded_subtrees)
                .peekable();
            subtrees.peek().is_some() && subtrees.all(|list| !list.is_empty())
        }),
        CertificatePolicies::OID => identified_elements(value).is_some_and(|list| {
            let distinct: BTreeSet<_> = list.iter().map(|(id, _)| id).collect();
            distinct.len() == list.len()
                && list
                    .iter()
                    .all(|(_, rest)| rest.is_empty() || are_qualifiers(rest))
        }),
        AuthorityInfoAccessSyntax::OID | SubjectInfoAccessSyntax::OID => identified_elements(value)
            .is_some_and(|list| {
                list.iter()
                    .all(|(_, rest)| GeneralName::from_der(rest).is_ok())
            }),
        PolicyConstraints::OID => PolicyConstraints::from_der(value).is_ok_and(|it| {
            it.require_explicit_policy.is_some() || it.inhibit_policy_mapping.is_some()
        }),
        CrlDistributionPoints::OID => CrlDistributionPoints::from_der(value).is_ok_and(|it| {
            let mut points = it.0.iter();
            points.all(|point| point.distribution_point.is_some() || point.crl_issuer.is_some())
        }),
        NETSCAPE_CERTIFICATE_TYPE => BitStringRef::from_der(value).is_ok(),
        _ => AnyRef::from_der(value).is_ok(),
    }
}

/// Splits each element of a non-empty sequence into its leading object identifier and the rest. The
/// identifier stays encoded, because [`ObjectIdentifier`] cannot hold all, such as `2.25.UUID`.
pub(crate) fn identified_elements<'d>(der: &'d [u8]) -> Option<Vec<(&'d [u8], &'d [u8])>> {
    let split = |element: AnyRef<'d>| {
        let (id, rest) = AnyRef::from_der_partial(element.value()).ok()?;
        (element.tag() == Tag::Sequence && is_identifier(&id)).then_some((id.value(), rest))
    };
    let elements = Vec::<AnyRef<'d>>::from_der(der).ok();
    elements
        .filter(|list| !list.is_empty())?
        .into_iter()
        .map(split)
        .collect()
}

fn are_qualifiers(der: &[u8]) -> bool {
    Vec::<PolicyQualifierInfo>::from_der(der).is_ok_and(|list| !list.is_empty())
}

/// X.690 §8.19.2: only the last byte of an arc has its high bit clear, and no arc is padded.
fn is_identifier(field: &AnyRef<'_>) -> bool {
    let mut arcs = field.value().split_inclusive(|byte| *byte < 0x80);
    field.tag() == Tag::ObjectIdentifier
        && matches!(field.value(), [.., ..0x80])
        && arcs.all(|arc| arc.first() != Some(&0x80))
}

/// Encodes a key usage again, so that no verifier finds a usage in its padding bits.
fn canonical(mut extension: Extension) -> Option<Extension> {
    if extension.extn_id == KeyUsage::OID {
        let usage = KeyUsage::from_der(extension.extn_value.as_bytes()).ok()?;
        extension.extn_value = non_critical(&usage).ok()?.extn_value;
    }
    Some(extension)
}

fn try_map<T, U>(items: &[T], convert: fn(&T) -> Result<U, Error>) -> Result<Vec<U>, Error> {
    items.iter().map(convert).collect()
}

fn key_usage(usage: &wire::KeyUsage) -> KeyUsage {
    let bits = [
        (usage.digital_signature, KeyUsages::DigitalSignature),
        (usage.non_repudiation, KeyUsages::NonRepudiation),
        (usage.key_encipherment, KeyUsages::KeyEncipherment),
        (usage.data_encipherment, KeyUsages::DataEncipherment),
        (usage.key_agreement, KeyUsages::KeyAgreement),
        (usage.key_cert_sign, KeyUsages::KeyCertSign),
        (usage.crl_sign, KeyUsages::CRLSign),
        (usage.encipher_only, KeyUsages::EncipherOnly),
        (usage.decipher_only, KeyUsages::DecipherOnly),
    ];
    let mut flags = KeyUsage(Default::default());
    for (_, bit) in bits.iter().filter(|(set, _)| set.is_some_and(|set| set.0)) {
        flags.0 |= *bit;
    }
    flags
}

fn extended_key_usage(usage: &wire::ExtendedKeyUsage) -> Result<ObjectIdentifier, Error> {
    use wire::ExtendedKeyUsageType as Type;
    let custom = &usage.extended_key_usage_object_identifier;
    match (usage.extended_key_usage_type, custom) {
        (None, Some(oid)) => names::object_identifier(oid),
        (Some(Type::ServerAuth), None) => Ok(rfc5280::ID_KP_SERVER_AUTH),
        (Some(Type::ClientAuth), None) => Ok(rfc5280::ID_KP_CLIENT_AUTH),
        (Some(Type::CodeSigning), None) => Ok(rfc5280::ID_KP_CODE_SIGNING),
        (Some(Type::EmailProtection), None) => Ok(rfc5280::ID_KP_EMAIL_PROTECTION),
        (Some(Type::TimeStamping), None) => Ok(rfc5280::ID_KP_TIME_STAMPING),
        (Some(Type::OcspSigning), None) => Ok(rfc5280::ID_KP_OCSP_SIGNING),
        (Some(Type::SmartCardLogin), None) => Ok(SMART_CARD_LOGIN),
        (Some(Type::DocumentSigning), None) => Ok(DOCUMENT_SIGNING),
        (Some(Type::CertificateTransparency), None) => Ok(CERTIFICATE_TRANSPARENCY),
        (None, None) | (Some(_), Some(_)) => Err(Error::argument(
            "An ExtendedKeyUsage must have either a type or an object identifier.",
        )),
    }
}

fn policy(policy: &wire::PolicyInformation) -> Result<PolicyInformation, Error> {
    let qualifier = |info: &wire::PolicyQualifierInfo| {
        let uri = names::ascii(info.qualifier.cps_uri.as_str())?;
        Ok(PolicyQualifierInfo {
            policy_qualifier_id: rfc5280::ID_QT_CPS,
            qualifier: Some(Any::encode_from(&uri)?),
        })
    };
    let qualifiers = policy.policy_qualifiers.as_ref();
    Ok(PolicyInformation {
        policy_identifier: names::object_identifier(&policy.cert_policy_id)?,
        policy_qualifiers: qualifiers.map(|it| try_map(&it.0, qualifier)).transpose()?,
    })
}

fn access_description(access: &wire::AccessDescription) -> Result<AccessDescription, Error> {
    use wire::AccessMethodType as Type;
    let method = &access.access_method;
    let access_method = match (method.access_method_type, &method.custom_object_identifier) {
        (None, Some(oid)) => names::object_identifier(oid)?,
        (Some(Type::CaRepository), None) => rfc5280::ID_AD_CA_REPOSITORY,
        (Some(Type::ResourcePkiManifest), None) => RPKI_MANIFEST,
        (Some(Type::ResourcePkiNotify), None) => RPKI_NOTIFY,
        (None, None) | (Some(_), Some(_)) => {
            return Err(Error::argument(
                "An AccessMethod must have either a type or an object identifier.",
            ));
        }
    };
    Ok(AccessDescription {
        access_method,
        access_location: names::general_name(&access.access_location)?,
    })
}

fn custom(extension: &wire::CustomExtension) -> Result<Extension, Error> {
    let value = STANDARD
        .decode(extension.value.as_str())
        .map_err(|_| Error::argument("The value of a custom extension is not valid base64."))?;
    Ok(Extension {
        extn_id: names::object_identifier(&extension.object_identifier)?,
        critical: extension.critical.is_some_and(|critical| critical.0),
        extn_value: OctetString::new(value)?,
    })
}
