//! Name constraints (RFC 5280 §4.2.1.10). A name must satisfy the constraints of each CA above it,
//! which is the same as satisfying their intersection.

use std::net::Ipv4Addr;
use strongroom_base::network::Network;

use der::asn1::{AnyRef, ObjectIdentifier};
use der::oid::AssociatedOid;
use der::oid::db::{rfc3280, rfc4519};
use der::{Decode, Encode, Tag, Tagged};
use x509_cert::ext::pkix::constraints::name::GeneralSubtree;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{NameConstraints, SubjectAltName};
use x509_cert::name::Name;

use super::Link;
use crate::{names, summary};

/// The maximum product of a certificate's names and the subtrees above it. Go's verifier has the
/// same limit.
const COMPARISONS_MAX: usize = 250_000;
/// RFC 8398 §6: constraints on email addresses also apply to an otherName of this type.
const SMTP_UTF8_MAILBOX: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.8.9");
// Tag numbers of GeneralName.
const OTHER_NAME: u32 = 0;
const RFC822_NAME: u32 = 1;
const REGISTERED_ID: u32 = 8;

/// The name constraints of the CAs of a chain.
#[derive(Default)]
pub(super) struct Subtrees<'c>(Vec<Constraints<'c>>);

struct Constraints<'c> {
    authority: &'c Name,
    permitted: Vec<Subtree>,
    excluded: Vec<Subtree>,
}

struct Subtree {
    base: Form,
    /// Whether it has a minimum or a maximum, which the RFC forbids.
    is_bounded: bool,
}

/// A name or the base of a subtree, prepared for comparison. Hosts are in lowercase.
enum Form {
    Dns(String),
    /// The local part, if any, and the host.
    Email(Option<String>, String),
    /// The host, or `None` for a URI that has no DNS name as its host.
    Uri(Option<String>),
    /// The address; for a subtree, followed by the mask.
    Ip(Vec<u8>),
    Directory(Vec<Vec<(ObjectIdentifier, String)>>),
    // The RFC defines no comparison for the remaining forms.
    Other(ObjectIdentifier),
    EdiParty,
    RegisteredId,
    /// A name of which only the tag number is known. Only constraints of that form refuse it.
    Undecodable(u32),
}

/// The position of a name relative to a subtree of its form.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Relation {
    Inside,
    /// The name is a wildcard, and some of its hosts are inside.
    Overlapping,
    Outside,
    Incomparable,
}

impl<'c> Subtrees<'c> {
    /// Adds the constraints of a CA.
    pub(super) fn add(&mut self, link: Link<'c>) -> Result<(), String> {
        let convert = |list: Option<Vec<GeneralSubtree>>| -> Vec<Subtree> {
            list.iter().flatten().map(Subtree::new).collect()
        };
        let constraints = link.get::<NameConstraints>()?;
        self.0.extend(constraints.map(|it| Constraints {
            authority: link.subject,
            permitted: convert(it.permitted_subtrees),
            excluded: convert(it.excluded_subtrees),
        }));
        Ok(())
    }

    pub(super) fn check_authority(&self, link: Link<'_>) -> Result<(), String> {
        match self.0.is_empty() {
            true => Ok(()),
            false => self.check(&names_of(link)?).map_err(|reason| {
                format!(
                    "The certificate of {} is not allowed. {reason}",
                    link.subject
                )
            }),
        }
    }

    pub(super) fn check_end_entity(&self, link: Link<'_>) -> Result<(), String> {
        if self.0.is_empty() {
            return Ok(());
        }
        let mut all = names_of(link)?;
        // Without a DNS name, OpenSSL, GnuTLS and NSS take the common name for one.
        if !all.iter().any(|(name, _)| matches!(name, Form::Dns(_))) {
            let hosts = attributes(link.subject, rfc4519::CN)
                .filter(|host| host.contains('.') && names::is_dns_name(host));
            all.extend(hosts.map(|host| (Form::dns(&host), format!("the common name {host}"))));
        }
        self.check(&all)
    }

    /// Checks that `domain` or some name below it is allowed.
    pub(super) fn check_domain(&self, domain: &str) -> Result<(), String> {
        // If any such name is allowed, then so is the top of the domain or of a permitted subtree,
        // or a child of it that no constraint names.
        let permitted = self.0.iter().flat_map(|it| &it.permitted);
        let tops = permitted.filter_map(|subtree| match &subtree.base {
            Form::Dns(base) => Some(base.trim_start_matches('.')),
            _ => None,
        });
        let tops = tops.filter(|top| is_below(top, domain)).chain([domain]);
        let mut candidates = tops
            .flat_map(|top| [top.to_owned(), format!("?.{top}")])
            .take(COMPARISONS_MAX / self.count().max(1));
        let is_allowed = |host: String| {
            let name = Form::Dns(host);
            self.0.iter().all(|it| it.violation(&name).is_none())
        };
        match candidates.any(is_allowed) {
            true => Ok(()),
            false => self.check(&[(Form::dns(domain), format!("DNS:{domain}"))]),
        }
    }

    /// Checks that some address of `network` is allowed.
    pub(super) fn check_network(&self, network: Network) -> Result<(), String> {
        let (first, mask) = network.address_and_mask();
        let range = [first.as_slice(), mask.as_slice()].concat();
        // The lowest such address begins the network or a subtree, or follows a subtree.
        let subtrees = self.0.iter();
        let subtrees = subtrees.flat_map(|it| it.permitted.iter().chain(&it.excluded));
        let edges = subtrees.filter_map(|subtree| match &subtree.base {
            Form::Ip(base) => edges(base),
            _ => None,
        });
        let mut candidates = edges
            .flatten()
            .filter(|address| is_in_range(address, &range) == Some(true))
            .take(COMPARISONS_MAX / self.count().max(1));
        let is_allowed = |address: Vec<u8>| {
            let name = Form::Ip(address);
            self.0.iter().all(|it| it.violation(&name).is_none())
        };
        match candidates.any(is_allowed) {
            true => Ok(()),
            false => self.check(&[(Form::Ip(first), format!("IP:{network}"))]),
        }
    }

    /// Checks names, each of which comes with its description.
    fn check(&self, all: &[(Form, String)]) -> Result<(), String> {
        if all.len().saturating_mul(self.count()) > COMPARISONS_MAX {
            return Err(format!(
                "The name constraints need more than {COMPARISONS_MAX} comparisons. Use fewer names."
            ));
        }
        for constraints in &self.0 {
            for (name, description) in all {
                if let Some(verb) = constraints.violation(name) {
                    return Err(format!(
                        "The name constraints of {} {verb} {description}. Use other names, or \
                         another CA.",
                        constraints.authority
                    ));
                }
            }
        }
        Ok(())
    }

    fn count(&self) -> usize {
        let count = |it: &Constraints<'_>| it.permitted.len() + it.excluded.len();
        self.0.iter().map(count).sum()
    }
}

impl Constraints<'_> {
    /// Returns the verb of the error message, unless `name` is allowed (§6.1.3 (b), (c)).
    fn violation(&self, name: &Form) -> Option<&'static str> {
        let relations = |list: &[Subtree]| -> Vec<Relation> {
            list.iter().filter_map(|it| it.relation(name)).collect()
        };
        let (permitted, excluded) = (relations(&self.permitted), relations(&self.excluded));
        if permitted.contains(&Relation::Incomparable) || excluded.contains(&Relation::Incomparable)
        {
            Some("cannot be applied to")
        } else if !permitted.is_empty() && !permitted.contains(&Relation::Inside) {
            Some("do not permit")
        } else if excluded.contains(&Relation::Inside) {
            Some("exclude")
        } else if excluded.contains(&Relation::Overlapping) {
            Some("exclude a host of")
        } else {
            None
        }
    }
}

impl Subtree {
    fn new(subtree: &GeneralSubtree) -> Self {
        Self {
            base: match &subtree.base {
                GeneralName::UniformResourceIdentifier(host) => {
                    Form::Uri(Some(host.as_str().to_ascii_lowercase()))
                }
                other => Form::new(other),
            },
            is_bounded: subtree.minimum != 0 || subtree.maximum.is_some(),
        }
    }

    /// Returns `None` if `name` has another form.
    fn relation(&self, name: &Form) -> Option<Relation> {
        let is_inside = match (name, &self.base) {
            (Form::Dns(host), Form::Dns(base)) => {
                let parent = base.split_once('.').filter(|(label, _)| !label.is_empty());
                let is_inside = base.is_empty() || is_host(host, base) || is_below(host, base);
                let is_covered = parent.is_some_and(|(_, it)| host.strip_prefix("*.") == Some(it));
                if is_covered && !is_inside && !self.is_bounded {
                    return Some(Relation::Overlapping);
                }
                Some(is_inside)
            }
            (Form::Email(local, host), Form::Email(mailbox, base)) => {
                let is_mailbox = mailbox.is_none() || mailbox == local;
                (local.is_some() && host.is_ascii()).then(|| is_mailbox && is_host(host, base))
            }
            (Form::Uri(host), Form::Uri(base)) => {
                let pair = host.as_ref().zip(base.as_ref());
                pair.map(|(host, base)| is_host(host, base))
            }
            (Form::Ip(address), Form::Ip(range)) => is_in_range(address, range),
            (Form::Directory(name), Form::Directory(base)) => Some(name.starts_with(base)),
            (Form::Other(kind), Form::Other(base)) if kind == base => None,
            (Form::Undecodable(number), base) if *number == base.tag_number() => None,
            (Form::EdiParty, Form::EdiParty) | (Form::RegisteredId, Form::RegisteredId) => None,
            _ => return None,
        };
        Some(match is_inside.filter(|_| !self.is_bounded) {
            Some(true) => Relation::Inside,
            Some(false) => Relation::Outside,
            None => Relation::Incomparable,
        })
    }
}

impl Form {
    fn new(name: &GeneralName) -> Self {
        match name {
            GeneralName::DnsName(host) => Self::dns(host.as_str()),
            GeneralName::Rfc822Name(address) => Self::email(address.as_str()),
            GeneralName::UniformResourceIdentifier(uri) => Self::Uri(host_of(uri.as_str())),
            GeneralName::IpAddress(octets) => Self::Ip(octets.as_bytes().to_vec()),
            GeneralName::DirectoryName(name) => Self::directory(name),
            GeneralName::OtherName(other) if other.type_id == SMTP_UTF8_MAILBOX => {
                Self::email(&String::from_utf8_lossy(other.value.value()))
            }
            GeneralName::OtherName(other) => Self::Other(other.type_id),
            GeneralName::EdiPartyName(_) => Self::EdiParty,
            GeneralName::RegisteredId(_) => Self::RegisteredId,
        }
    }

    /// Returns `None` if even the form of the name is uncertain.
    fn undecodable(name: AnyRef<'_>) -> Option<Self> {
        let tag = name.tag();
        let number = tag.is_context_specific().then(|| tag.number().0)?;
        if number != OTHER_NAME {
            return (number <= REGISTERED_ID).then_some(Self::Undecodable(number));
        }
        let (kind, _) = AnyRef::from_der_partial(name.value()).ok()?;
        let is_mailbox = kind.value() == SMTP_UTF8_MAILBOX.as_bytes();
        let number = if is_mailbox { RFC822_NAME } else { OTHER_NAME };
        (kind.tag() == Tag::ObjectIdentifier).then_some(Self::Undecodable(number))
    }

    /// Returns the number of this form in the GeneralName choice (RFC 5280 §4.2.1.6).
    fn tag_number(&self) -> u32 {
        match self {
            Self::Other(_) => OTHER_NAME,
            Self::Email(..) => RFC822_NAME,
            Self::Dns(_) => 2,
            Self::Directory(_) => 4,
            Self::EdiParty => 5,
            Self::Uri(_) => 6,
            Self::Ip(_) => 7,
            Self::RegisteredId => REGISTERED_ID,
            Self::Undecodable(number) => *number,
        }
    }

    fn dns(host: &str) -> Self {
        Self::Dns(host.to_ascii_lowercase())
    }

    /// RFC 5280 §7.5: the case of the local part is significant.
    fn email(address: &str) -> Self {
        let (local, host) = address.rsplit_once('@').unwrap_or(("", address));
        let local = (!local.is_empty()).then(|| local.to_owned());
        Self::Email(local, host.to_ascii_lowercase())
    }

    fn directory(name: &Name) -> Self {
        let parts = name.iter_rdn().map(|part| {
            let mut attributes: Vec<_> = part.iter().map(names::folded).collect();
            attributes.sort();
            attributes
        });
        Self::Directory(parts.collect())
    }
}

/// Returns the names of a certificate to which constraints apply, each with its description.
fn names_of(link: Link<'_>) -> Result<Vec<(Form, String)>, String> {
    let malformed = || link.malformed(SubjectAltName::OID);
    let alternative = link
        .value(SubjectAltName::OID)?
        .map(Vec::<AnyRef<'_>>::from_der);
    let mut all = Vec::new();
    for encoded in alternative
        .transpose()
        .map_err(|_| malformed())?
        .unwrap_or_default()
    {
        let decoded = encoded.to_der().and_then(|der| GeneralName::from_der(&der));
        all.push(match decoded {
            Ok(name) => (Form::new(&name), summary::text(&name)),
            Err(_) => {
                let form = Form::undecodable(encoded).ok_or_else(malformed)?;
                (
                    form,
                    "an alternative name that cannot be decoded".to_owned(),
                )
            }
        });
    }
    if !link.subject.is_empty() {
        let description = format!("the subject {}", link.subject);
        all.push((Form::directory(link.subject), description));
    }
    let mut subject = link.subject.iter();
    if subject.any(|it| it.oid == rfc3280::EMAIL_ADDRESS && it.value.tag() != Tag::Ia5String) {
        return Err(format!(
            "The email address in {} is not an IA5String, so verifiers cannot apply name \
             constraints to it. Move it to an alternative name.",
            link.subject
        ));
    }
    // The RFC requires this only without alternative names, but OpenSSL always does it.
    for address in attributes(link.subject, rfc3280::EMAIL_ADDRESS) {
        let description = format!("the subject's email address {address}");
        all.push((Form::email(&address), description));
    }
    Ok(all)
}

fn attributes(name: &Name, id: ObjectIdentifier) -> impl Iterator<Item = String> {
    let found = name.iter().filter(move |attribute| attribute.oid == id);
    found.map(names::text)
}

/// Returns whether `host` is `base`, or is below a base that begins with a dot.
fn is_host(host: &str, base: &str) -> bool {
    match base.strip_prefix('.') {
        Some(domain) => is_below(host, domain),
        None => host == base,
    }
}

fn is_below(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain)
        .is_some_and(|labels| labels.ends_with('.'))
}

/// Returns the host of a URI (RFC 3986 §3.2) in lowercase, if it is a DNS name.
fn host_of(uri: &str) -> Option<String> {
    let (_, rest) = uri.split_once(':')?;
    let authority = rest.strip_prefix("//")?.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?.split(':').next()?;
    let is_name = names::is_dns_name(host) && host.parse::<Ipv4Addr>().is_err();
    is_name.then(|| host.to_ascii_lowercase())
}

/// Returns the first address of `range`, and the one after its last.
fn edges(range: &[u8]) -> Option<[Vec<u8>; 2]> {
    let (base, mask) = range.split_at_checked(range.len() / 2)?;
    let bytes = base.iter().zip(mask);
    let first = bytes.clone().map(|(base, mask)| base & mask).collect();
    let mut next: Vec<u8> = bytes.map(|(base, mask)| base | !mask).collect();
    for byte in next.iter_mut().rev() {
        *byte = byte.wrapping_add(1);
        if *byte != 0 {
            break;
        }
    }
    Some([first, next])
}

/// Returns `None` if `range` is not an address with a mask.
fn is_in_range(address: &[u8], range: &[u8]) -> Option<bool> {
    let (base, mask) = range.split_at_checked(range.len() / 2)?;
    let mut bytes = address.iter().zip(base).zip(mask);
    matches!(range.len(), 8 | 32).then(|| {
        address.len() == base.len() && bytes.all(|((byte, base), mask)| (byte ^ base) & mask == 0)
    })
}
