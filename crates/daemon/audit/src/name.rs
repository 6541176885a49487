//! Compares the forms in which a resource or principal is named. Each name is compared as the
//! service that owns it compares it: only as a whole, and with its letter case unless that service
//! ignores it.
//!
//! INVARIANT: two forms that match share one of their [`hashes`], by which searches skip records.

use std::iter::once;

use strongroom_aws::RESOURCE_TYPES;
use strongroom_base::id::KeyId;

/// IAM names are unique without their paths, and in any letter case.
const KINDS_WITH_PATHS: [&str; 6] = ["group", "instance-profile", "mfa", "policy", "role", "user"];
/// The kinds whose ARNs have a colon before the name. Their names can begin with any path.
const KINDS_WITH_COLON: [&str; 2] = ["alarm", "secret"];
/// A disk's key has this alias, followed by the name of the disk.
const DISK_PREFIX: &str = "disks/";
/// The hexadecimal digits of the serial numbers that Private CA issues.
const SERIAL_DIGITS: usize = 32;

const SESSION_NAME_LENGTH_MAX: usize = 64;

/// The parts of a name. Those that are unknown are empty.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Name<'n> {
    pub(crate) region: &'n str,
    pub(crate) account: &'n str,
    /// The resource type of an ARN, such as `key`.
    pub(crate) kind: &'n str,
    pub(crate) id: &'n str,
    /// A shorter form of `id`, such as a secret's name.
    short: Option<&'n str>,
    ignores_case: bool,
}

impl<'n> Name<'n> {
    /// Splits an ARN. Any other text is a name of unknown kind.
    pub(crate) fn of(text: &'n str) -> Self {
        Self::of_arn(text).unwrap_or_else(|| Self::plain(text))
    }

    pub(crate) fn plain(id: &'n str) -> Self {
        let short = certificate_name(id);
        // RFC 5280 §7.1 and §7.2: subjects and DNS names match in any letter case.
        let is_subject_or_host =
            short.is_some() && !id.starts_with("URI:") && !id.starts_with("email:");
        let is_serial = id.contains(':')
            && id
                .bytes()
                .all(|byte| byte == b':' || byte.is_ascii_hexdigit());
        Self {
            id,
            short,
            ignores_case: is_subject_or_host || is_serial,
            ..Self::default()
        }
    }

    /// Returns a name of this `kind`, which is "" if that is unknown.
    pub(crate) fn of_kind(kind: &'n str, id: &'n str) -> Self {
        match kind {
            "" => Self::plain(id),
            _ => Self {
                kind,
                id,
                ignores_case: KINDS_WITH_PATHS.contains(&kind),
                ..Self::default()
            },
        }
    }

    /// Marks it as a name whose service ignores letter case.
    pub(crate) fn in_any_case(self) -> Self {
        Self {
            ignores_case: true,
            ..self
        }
    }

    pub(crate) fn of_arn(arn: &'n str) -> Option<Self> {
        let mut parts = arn.strip_prefix("arn:")?.splitn(5, ':').skip(1);
        let (service, region, account) = (parts.next()?, parts.next()?, parts.next()?);
        let resource = parts.next()?;
        let (kind, id) = match service {
            "s3" => ("bucket", resource),
            _ => resource
                .split_once(['/', ':'])
                .unwrap_or((resource, resource)),
        };
        let short = without_secret_suffix(id).filter(|_| kind == "secret");
        Some(Self {
            region,
            account,
            kind,
            id,
            short,
            // A session is named after its person, whom the server identifies in any letter case.
            ignores_case: KINDS_WITH_PATHS.contains(&kind) || kind == "assumed-role",
        })
    }

    /// Returns whether `wanted` is this name or another form of it.
    pub(crate) fn matches(&self, wanted: &str) -> bool {
        // `alias/a` is the whole name of the alias `a`, so it does not name `alias/alias/a`.
        if let ("alias", Some(id)) = (self.kind, wanted.strip_prefix("alias/")) {
            return self.id == id;
        }
        if self.has_id(wanted) || self.has_serial(wanted) {
            return true;
        }
        if let Some(arn) = Name::of_arn(wanted) {
            let agree = |one: &str, other: &str| one.is_empty() || other.is_empty() || one == other;
            return self.kind == arn.kind
                && (agree(self.region, arn.region) || self.can_have_replicas())
                && agree(self.account, arn.account)
                && (self.has_path(arn.id) || arn.short == Some(self.id));
        }
        let separator = match KINDS_WITH_COLON.contains(&self.kind) {
            true => ':',
            false => '/',
        };
        match wanted.split_once(separator) {
            Some((kind, id)) if !kind.is_empty() && kind == self.kind => self.has_path(id),
            _ => self.has_short_form(wanted),
        }
    }

    /// Returns whether the service knows it as `wanted` too. In other names, a slash has no meaning.
    fn has_short_form(&self, wanted: &str) -> bool {
        match self.kind {
            "alias" => self.id.strip_prefix(DISK_PREFIX) == Some(wanted),
            "assumed-role" => after_slash(self.id).eq_ignore_ascii_case(wanted),
            // An issued certificate's ID follows its CA's, and a KMIP object's follows its space.
            "certificate-authority" | "object" => after_slash(self.id) == wanted,
            kind if KINDS_WITH_PATHS.contains(&kind) => self.ends_with_parts(wanted),
            _ => self.is_path() && wanted.strip_prefix('/').is_some_and(|id| self.has_id(id)),
        }
    }

    fn ends_with_parts(&self, wanted: &str) -> bool {
        let start = self.id.len().saturating_sub(wanted.len());
        let parts = self.id.split_at_checked(start);
        parts.is_some_and(|(path, end)| path.ends_with('/') && end.eq_ignore_ascii_case(wanted))
    }

    /// Returns whether both are forms of one serial number: digits, or the ARN of a certificate.
    fn has_serial(&self, wanted: &str) -> bool {
        let number = |name: &Name<'_>| match name.kind {
            "" if !name.id.contains('/') => serial(name.id),
            "certificate-authority" => serial(name.id),
            _ => None,
        };
        number(self).is_some_and(|own| number(&Name::of(wanted)) == Some(own))
    }

    /// A replica's ARN differs only in its Region.
    fn can_have_replicas(&self) -> bool {
        self.kind == "secret" || self.kind == "key" && self.id.starts_with("mrk-")
    }

    fn is_path(&self) -> bool {
        RESOURCE_TYPES
            .iter()
            .any(|declared| declared.kind == self.kind && !declared.path_members.is_empty())
    }

    fn has_id(&self, id: &str) -> bool {
        // KMS reads the digits of a key ID in any letter case.
        let ignores_case =
            || self.ignores_case || self.kind == "key" && self.id.parse::<KeyId>().is_ok();
        once(self.id)
            .chain(self.short)
            .any(|own| own == id || own.eq_ignore_ascii_case(id) && ignores_case())
    }

    fn has_path(&self, path: &str) -> bool {
        self.has_id(path)
            || KINDS_WITH_PATHS.contains(&self.kind)
                && after_slash(self.id).eq_ignore_ascii_case(after_slash(path))
    }
}

/// Returns the session name under which single sign-on records a person.
pub fn session_name(person: &str) -> String {
    let characters = person.chars().map(|character| match character {
        '_' | '+' | '=' | ',' | '.' | '@' => character,
        _ if character.is_ascii_alphanumeric() => character,
        _ => '-',
    });
    let name: String = characters.take(SESSION_NAME_LENGTH_MAX).collect();
    format!("{name:-<2}")
}

/// Hashes the names in `text` by their last parts, which an ARN shares with its short forms.
pub(crate) fn hashes(text: &str) -> impl Iterator<Item = u32> {
    let text = once(text).chain(denied_resource(text));
    let forms = text.flat_map(|text| {
        let secret = without_secret_suffix(text).filter(|name| name.contains("secret:"));
        [Some(text), secret, certificate_name(text), role_id(text)]
    });
    forms.flatten().map(|name| {
        let is_serial = serial(name).is_some();
        let last = name
            .bytes()
            .rev()
            .filter(|byte| !(is_serial && *byte == b':'));
        let last = last.take_while(|byte| !matches!(byte, b'/' | b':'));
        // FNV-1a. A collision only costs a search time.
        last.fold(0x811c_9dc5_u32, |hash, byte| {
            (hash ^ u32::from(byte.to_ascii_lowercase())).wrapping_mul(0x0100_0193)
        })
    })
}

/// Returns whether searches ignore a member. These often differ in every call, and would fill the
/// index.
pub(crate) fn is_unsearched(member: &str) -> bool {
    member.ends_with("ncryptionContext")
        || matches!(member, "requestID" | "sequence" | "x-amz-id-2")
}

/// The key of the encryption context whose value is the ARN of an object or its bucket. Without
/// data events, the KMS call with it is the only record of the object's use.
pub(crate) const OBJECT_CONTEXT: &str = "aws:s3:arn";

/// Returns the ARN of the bucket in the ARN of an object or a bucket.
pub(crate) fn bucket_of(arn: &str) -> &str {
    arn.split_once('/').map_or(arn, |(bucket, _)| bucket)
}

/// Returns the ARN in the message of a denial.
pub fn denied_resource(message: &str) -> Option<&str> {
    let (_, rest) = message
        .strip_prefix("User: ")?
        .split_once(" on resource: ")?;
    let arn = rest.trim_start_matches('"').split([' ', '"']).next();
    arn.filter(|arn| arn.starts_with("arn:"))
}

/// Returns the ID of the role in the principal ID of its session.
pub(crate) fn role_id(principal: &str) -> Option<&str> {
    let (id, _) = Some(principal)
        .filter(|id| id.starts_with("AROA"))?
        .split_once(':')?;
    Some(id)
}

pub(crate) fn after_slash(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, last)| last)
}

/// Returns the value of an alternative name, or the common name of a subject.
fn certificate_name(text: &str) -> Option<&str> {
    let mut types = ["DNS:", "IP:", "URI:", "email:"].into_iter();
    let value = types.find_map(|prefix| text.strip_prefix(prefix));
    value.or_else(|| text.split(',').find_map(|part| part.strip_prefix("CN=")))
}

/// Returns whether `text` is as long as Private CA's serial numbers. Shorter ones are not unique.
pub fn is_long_serial(text: &str) -> bool {
    serial(text).is_some()
}

/// Reads the serial number at the end of `text`, with or without colons.
fn serial(text: &str) -> Option<u128> {
    let digits = text.chars().rev().take_while(|digit| *digit != '/');
    let (mut number, mut count) = (0, 0);
    for digit in digits.filter(|digit| *digit != ':') {
        number = number >> 4 | u128::from(digit.to_digit(16)?) << 124;
        count += 1;
    }
    (count == SERIAL_DIGITS).then_some(number)
}

/// Removes the hyphen and six random characters at the end of a secret's ARN.
fn without_secret_suffix(name: &str) -> Option<&str> {
    let (partial, suffix) = name.split_at_checked(name.len().checked_sub(7)?)?;
    suffix.starts_with('-').then_some(partial)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forms_of_a_name_match_and_share_a_hash() {
        let (serial, colons) = ("4a".repeat(16), ["4A"; 16].join(":"));
        let certificate =
            format!("arn:aws:acm-pca:r:1:certificate-authority/c/certificate/{serial}");
        let (tenant, other_tenant) = (format!("a/{serial}"), format!("b/{serial}"));
        let secret = format!("arn:aws:secretsmanager:r:1:secret:{tenant}-AbCdEf");
        let alias = format!("arn:aws:kms:r:1:alias/{tenant}");
        let cases: [(&str, &[&str], &[&str]); 24] = [
            (
                "arn:aws:kms:r:1:key/1234abcd-12ab-34cd-56ef-1234567890ab",
                &[
                    "1234ABCD-12AB-34CD-56EF-1234567890AB",
                    "arn:aws:kms:r:1:key/1234ABCD-12AB-34CD-56EF-1234567890AB",
                ],
                &["1234abcd"],
            ),
            ("arn:aws:kmip:r:1:object/db/12", &["12", "db/12"], &["db"]),
            (
                "arn:aws:kms:r:1:alias/staging/release",
                &["staging/release", "alias/staging/release"],
                &["release", "alias/release", "Staging/release"],
            ),
            (
                "arn:aws:kms:r:1:alias/Release",
                &["Release", "alias/Release"],
                &["release", "alias/release", "arn:aws:kms:r:1:alias/release"],
            ),
            (
                "arn:aws:kms:r:1:alias/alias/a",
                &["alias/alias/a"],
                &["alias/a", "a"],
            ),
            (&alias, &[&tenant], &[&other_tenant, &serial]),
            (&secret, &[&tenant], &[&other_tenant, &serial]),
            (
                "arn:aws:s3:::logs/2026/orders",
                &["logs/2026/orders"],
                &["orders", "Logs/2026/orders"],
            ),
            ("arn:aws:s3:::logs", &["logs"], &["Logs"]),
            (
                "arn:aws:cloudwatch:r:1:alarm:staging/errors",
                &["staging/errors", "alarm:staging/errors"],
                &["errors", "staging/Errors", "alarm/staging/errors"],
            ),
            (
                "arn:aws:sts::1:assumed-role/Staff/ann",
                &["ann", "Ann", "staff/ann", "assumed-role/staff/Ann"],
                &["nn", "other/ann", "user/ann"],
            ),
            (
                "arn:aws:iam::1:oidc-provider/id.example.com:app:repo:team/app:main",
                &[],
                &["main", "app:main"],
            ),
            (
                "URI:spiffe://a/Web",
                &["spiffe://a/Web"],
                &["spiffe://a/web"],
            ),
            (
                "arn:aws:kms:r:1:key/mrk-12",
                &["arn:aws:kms:s:1:key/mrk-12"],
                &["arn:aws:kms:s:2:key/mrk-12"],
            ),
            (
                "arn:aws:kms:r:1:key/12",
                &["12"],
                &["arn:aws:kms:s:1:key/12"],
            ),
            (
                "arn:aws:iam::1:user/team/Ann",
                &["ann", "user/team/Ann", "arn:aws:iam::1:user/ann"],
                &["nn", "role/ann", "arn:aws:iam::2:user/ann"],
            ),
            (
                "arn:aws:kms:r:1:alias/disks/web",
                &["web", "disks/web", "alias/disks/web"],
                &["alias/web", "arn:aws:kms:s:1:alias/disks/web"],
            ),
            (
                "arn:aws:secretsmanager:r:1:secret:db/main-AbCdEf",
                &[
                    "db/main",
                    "secret:db/main-AbCdEf",
                    "arn:aws:secretsmanager:s:1:secret:db/main-AbCdEf",
                ],
                &[
                    "main",
                    "DB/main",
                    "secret/db/main",
                    "secret:db/main-Second",
                    "arn:aws:secretsmanager:s:1:secret:db/main-Second",
                ],
            ),
            (
                "arn:aws:ssm:r:1:parameter/db/main",
                &["/db/main", "db/main", "parameter/db/main"],
                &["main", "/main", "/db", "/DB/main"],
            ),
            ("arn:aws:iam::1:root", &["root"], &["user/root"]),
            ("CN=Web 1,O=Example", &["web 1"], &["Example", "é"]),
            ("DNS:*.example.com", &["*.Example.com"], &["example.com"]),
            (&certificate, &[&serial, &colons], &["4a"]),
            (&colons, &[&serial, &certificate], &["4a"]),
        ];
        for (recorded, forms, others) in cases {
            let known: Vec<_> = hashes(recorded).collect();
            for form in forms.iter().chain([&recorded]) {
                assert!(Name::of(recorded).matches(form), "{form}");
                assert!(hashes(form).any(|hash| known.contains(&hash)), "{form}");
            }
            for other in others {
                assert!(!Name::of(recorded).matches(other), "{other}");
            }
        }
    }
}
