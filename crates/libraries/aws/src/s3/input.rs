//! The typed inputs that both authorization and execution depend on. Neither parses them again.

use strongroom_base::id::AccountId;

use super::form::Form;
use super::headers::{Headers, decode};
use super::operation::{Operation, Route};
use super::tags::{self, Tags};
use super::{Code, Error, Parameters, Source};

/// The storage classes of S3's model. All objects are stored alike.
const STORAGE_CLASSES: &[&str] = &[
    "AWS_BACKUP_LOW_COST_WARM",
    "AWS_BACKUP_WARM",
    "DEEP_ARCHIVE",
    "EXPRESS_ONEZONE",
    "FSX_ONTAP",
    "FSX_OPENZFS",
    "GLACIER",
    "GLACIER_IR",
    "INTELLIGENT_TIERING",
    "ONEZONE_IA",
    "OUTPOSTS",
    "REDUCED_REDUNDANCY",
    "SNOW",
    "STANDARD",
    "STANDARD_IA",
];

/// The validated inputs of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    /// The version of the target object.
    pub version: Option<String>,
    /// The source; present exactly for CopyObject and UploadPartCopy.
    pub source: Option<Source>,
    /// Where a copy gets its metadata.
    pub metadata_directive: Directive,
    /// The tags of the new object.
    pub tagging: Tagging,
    /// The requested ACL.
    pub acl: Acl,
    /// Whether the response is to include the object's checksum.
    pub wants_checksum: bool,
}

/// Where a copy gets its metadata or its tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Directive {
    /// From the source.
    Copy,
    /// From the request.
    Replace,
}

/// The tags of a new object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tagging {
    /// The tags in the request, possibly none.
    Given(Tags),
    /// The tags of the copy's source.
    Copied,
}

/// The ACL in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acl {
    /// The request has none.
    Absent,
    /// A canned ACL that grants access to the owner only, and so changes nothing.
    OwnerOnly,
    /// Any other canned ACL, or explicit grants.
    Other,
}

impl Input {
    pub(super) fn parse(
        route: &Route,
        parameters: &Parameters,
        headers: &Headers,
        form: Option<&Form>,
    ) -> Result<Self, Error> {
        check_storage_class(headers)?;
        check_redirect_location(headers)?;
        check_expected_owners(headers)?;
        check_content_range(route, headers)?;
        one_of(
            headers,
            "x-amz-object-annotation-directive",
            &["COPY", "EXCLUDE"],
        )?;
        let source = headers.get("x-amz-copy-source");
        let checksum_mode = headers.get("x-amz-checksum-mode");
        Ok(Self {
            version: version(route, parameters)?,
            source: source.map(|it| Source::parse(&decode(it))).transpose()?,
            metadata_directive: directive(headers, "x-amz-metadata-directive")?,
            tagging: tagging(route, headers, form)?,
            acl: acl(headers),
            wants_checksum: checksum_mode.is_some_and(|it| it.eq_ignore_ascii_case("ENABLED")),
        })
    }
}

impl Tagging {
    /// Returns the tags that the new object gets, given those of a copy's source.
    pub fn resolve<'t>(&'t self, source: &'t [(String, String)]) -> &'t [(String, String)] {
        match self {
            Self::Given(tags) => tags,
            Self::Copied => source,
        }
    }
}

fn version(route: &Route, parameters: &Parameters) -> Result<Option<String>, Error> {
    match parameters.get("versionId") {
        Some("") if route.is_read_only() => Ok(None),
        // An unset variable in a script must not redirect a change to the current version.
        Some("") => Err(Error::invalid_argument(
            "Version id cannot be the empty string",
            "versionId",
            "",
        )),
        version => Ok(version.map(str::to_owned)),
    }
}

fn tagging(route: &Route, headers: &Headers, form: Option<&Form>) -> Result<Tagging, Error> {
    let directive = directive(headers, "x-amz-tagging-directive")?;
    if route.operation == Operation::CopyObject && directive == Directive::Copy {
        return Ok(Tagging::Copied);
    }
    let field = form.and_then(|form| form.field("tagging"));
    let tags = match (headers.get("x-amz-tagging"), field) {
        (None, None) => Tags::new(),
        (Some(header), None) => tags::from_header(&decode(header))?,
        (None, Some(document)) => tags::from_xml(document.as_bytes())?,
        (Some(header), Some(_)) => {
            let message = "Send either the field tagging or x-amz-tagging, not both.";
            return Err(Error::invalid_argument(message, "x-amz-tagging", header));
        }
    };
    Ok(Tagging::Given(tags))
}

fn acl(headers: &Headers) -> Acl {
    let has_grants = headers
        .iter()
        .any(|(name, _)| name.starts_with("x-amz-grant-"));
    match (headers.get("x-amz-acl"), has_grants) {
        (None, false) => Acl::Absent,
        (Some("private" | "bucket-owner-full-control"), false) => Acl::OwnerOnly,
        _ => Acl::Other,
    }
}

/// RFC 9110 §14.5: a partial PUT must not replace the whole object.
fn check_content_range(route: &Route, headers: &Headers) -> Result<(), Error> {
    let Some(range) = headers
        .get("content-range")
        .filter(|_| route.operation.creates_object())
    else {
        return Ok(());
    };
    let length = headers
        .get("x-amz-decoded-content-length")
        .or(headers.get("content-length"));
    match length.and_then(|length| length.parse::<u64>().ok()) {
        Some(length @ 1..) if range == format!("bytes 0-{}/{length}", length - 1) => Ok(()),
        _ => {
            let message = "Content-Range must cover the whole object. Use a multipart upload.";
            Err(Error::new(Code::NotImplemented, message).with("Header", "content-range"))
        }
    }
}

fn check_storage_class(headers: &Headers) -> Result<(), Error> {
    match headers.get("x-amz-storage-class") {
        Some(class)
            if !class.is_empty()
                && !STORAGE_CLASSES.contains(&class.to_ascii_uppercase().as_str()) =>
        {
            Err(Error::from(Code::InvalidStorageClass).with("StorageClassRequested", class))
        }
        _ => Ok(()),
    }
}

/// S3 API, POST Object, `x-amz-website-redirect-location`.
fn check_redirect_location(headers: &Headers) -> Result<(), Error> {
    const PREFIXES: [&str; 3] = ["/", "http://", "https://"];
    let location = headers.get("x-amz-website-redirect-location");
    let location = location.unwrap_or_default();
    match location.is_empty() || PREFIXES.iter().any(|prefix| location.starts_with(prefix)) {
        true => Ok(()),
        false => Err(Code::InvalidRedirectLocation.into()),
    }
}

fn check_expected_owners(headers: &Headers) -> Result<(), Error> {
    let names = [
        "x-amz-expected-bucket-owner",
        "x-amz-source-expected-bucket-owner",
    ];
    let mut owners = names.into_iter().filter_map(|name| headers.get(name));
    match owners.all(|owner| owner.is_empty() || owner.parse::<AccountId>().is_ok()) {
        true => Ok(()),
        false => Err(Code::InvalidBucketOwnerAwsAccountId.into()),
    }
}

fn directive(headers: &Headers, name: &str) -> Result<Directive, Error> {
    Ok(match one_of(headers, name, &["COPY", "REPLACE"])? {
        Some("REPLACE") => Directive::Replace,
        _ => Directive::Copy,
    })
}

fn one_of<'h>(headers: &'h Headers, name: &str, valid: &[&str]) -> Result<Option<&'h str>, Error> {
    match headers.get(name) {
        Some(value) if !valid.contains(&value) => {
            let message = format!("{name} must be {}.", valid.join(" or "));
            Err(Error::invalid_argument(message, name, value))
        }
        value => Ok(value),
    }
}
