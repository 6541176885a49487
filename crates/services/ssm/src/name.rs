//! The names, paths and ARNs of parameters.

use minicbor::{Decode, Encode};
use strongroom_aws::ssm::SIGNING_NAME;
use strongroom_aws::ssm::SsmException::{HierarchyLevelLimitExceeded, Validation};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::text;
use strongroom_core::storage::secrets::Place;
use strongroom_policy::ArnParts;

pub(crate) const LEVELS_MAX: usize = 15;
pub(crate) const ARN_LENGTH_MAX: usize = 1011;
const SECRET_PREFIX: &str = "aws/reference/secretsmanager/";

/// Identifies a parameter or a path.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub struct ParameterName {
    /// The owner.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// The name without its leading slash, because `a` and `/a` are one parameter.
    #[n(2)]
    pub path: String,
}

/// What a read asks for.
pub(crate) struct Selection<'s> {
    pub name: ParameterName,
    /// The name as the client wrote it, unless it wrote an ARN.
    pub typed: Option<&'s str>,
    /// A version or a label.
    pub selector: Option<&'s str>,
}

impl ParameterName {
    /// Returns the name of `path` in `place`, without validating it.
    pub fn at((account, region): &Place, path: &str) -> Self {
        Self {
            account: *account,
            region: region.clone(),
            path: path.to_owned(),
        }
    }

    /// Splits the ARN of a parameter, without validating its name.
    pub fn of_arn(arn: &str) -> Option<Self> {
        let parts = ArnParts::parse(arn).ok()?;
        let name = Self {
            account: parts.account.parse().ok()?,
            region: parts.region.parse().ok()?,
            path: parts.resource.strip_prefix("parameter/")?.to_owned(),
        };
        (parts.service == SIGNING_NAME && parts.partition == name.region.partition())
            .then_some(name)
    }

    /// Parses a name without a selector.
    pub(crate) fn parse(place: &Place, text: &str) -> Result<Self, Failure> {
        let name = trim(text);
        if name.starts_with("arn:") {
            return Err(refuse_with(
                Validation,
                "This operation takes the name of a parameter, not its ARN.",
            ));
        }
        if name.contains('/') && !name.starts_with('/') {
            return Err(refuse_with(
                Validation,
                "Parameter name must be a fully qualified name. Begin it with a slash.",
            ));
        }
        check_levels(relative(name))?;
        Self::at(place, relative(name)).with_valid_length()
    }

    /// Parses a name or an ARN, without a selector.
    pub(crate) fn parse_id(place: &Place, text: &str) -> Result<Self, Failure> {
        match trim(text) {
            arn if arn.starts_with("arn:") => own_arn(place, arn),
            name => Self::parse(place, name),
        }
    }

    /// Parses a path. It keeps a trailing slash, which policies see.
    pub(crate) fn parse_path(place: &Place, text: &str) -> Result<Self, Failure> {
        let path = trim(text)
            .strip_prefix('/')
            .ok_or_else(|| refuse_with(Validation, "A path must begin with a slash."))?;
        if !path.is_empty() {
            check_levels(path.strip_suffix('/').unwrap_or(path))?;
        }
        Self::at(place, path).with_valid_length()
    }

    /// Returns the resource on which a call of `action` with the name or path `text` is authorized.
    pub fn of_request(place: &Place, action: &str, text: &str) -> Result<Self, Failure> {
        let own = Self::of_arn(text).filter(|name| name.place() == *place);
        match (action, own) {
            ("ssm:GetParametersByPath", own) => {
                own.map_or_else(|| Self::parse_path(place, text), Ok)
            }
            (_, Some(reference)) if reference.secret_id().is_some() => Ok(reference),
            _ => Ok(Selection::parse(place, text)?.name),
        }
    }

    /// Returns the ARN.
    pub fn arn(&self) -> String {
        let Self {
            account,
            region,
            path,
        } = self;
        format!(
            "arn:{}:ssm:{region}:{account}:parameter/{path}",
            region.partition()
        )
    }

    /// Returns the account and the Region.
    pub fn place(&self) -> Place {
        (self.account, self.region.clone())
    }

    /// Returns the name or ARN of the secret, if this is a reference to one.
    pub(crate) fn secret_id(&self) -> Option<&str> {
        self.path.strip_prefix(SECRET_PREFIX)
    }

    fn with_valid_length(self) -> Result<Self, Failure> {
        let parts = [
            "arn::ssm:::parameter/",
            self.region.partition(),
            self.region.as_str(),
            self.account.as_str(),
            &self.path,
        ];
        if parts.map(str::len).iter().sum::<usize>() > ARN_LENGTH_MAX {
            let message =
                format!("The ARN would exceed {ARN_LENGTH_MAX} characters. Use a shorter name.");
            return Err(refuse_with(Validation, message));
        }
        Ok(self)
    }
}

impl<'s> Selection<'s> {
    /// Parses a name, an ARN or a reference to a secret, with an optional selector.
    pub(crate) fn parse(place: &Place, text: &'s str) -> Result<Self, Failure> {
        let text = trim(text);
        let secret = text
            .strip_prefix('/')
            .and_then(|path| path.strip_prefix(SECRET_PREFIX));
        let is_arn = text.starts_with("arn:") && text.contains(":parameter/");
        let own_colons = match secret {
            Some(id) if id.starts_with("arn:") => 6,
            None if is_arn => 5,
            _ => 0,
        };
        let (typed, selector) = match text.match_indices(':').nth(own_colons) {
            Some((at, _)) => (text.split_at(at).0, text.get(at + 1..)),
            None => (text, None),
        };
        if secret.is_none() && selector.is_some_and(|selector| !is_word(selector)) {
            return Err(refuse_with(
                Validation,
                "Use NAME, NAME:VERSION or NAME:LABEL, or the ARN of a parameter as NAME.",
            ));
        }
        let name = match secret {
            Some(_) => ParameterName::at(place, relative(typed)).with_valid_length()?,
            None if is_arn => own_arn(place, typed)?,
            None => ParameterName::parse(place, typed)?,
        };
        Ok(Self {
            name,
            typed: (!is_arn).then_some(typed),
            selector,
        })
    }
}

/// Removes the leading slash of a name.
pub fn relative(name: &str) -> &str {
    name.strip_prefix('/').unwrap_or(name)
}

pub(crate) fn trim(name: &str) -> &str {
    name.trim_matches(' ')
}

pub(crate) fn place(call: &Call<'_>) -> Place {
    (call.caller.account, call.region.clone())
}

/// Returns whether `text` has the characters of one level of a name.
pub(crate) fn is_word(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
    !text.is_empty() && text.bytes().all(is_allowed)
}

/// Returns whether a name or label begins with `aws` or `ssm`.
pub(crate) fn is_reserved(text: &str) -> bool {
    text.get(..3)
        .is_some_and(|start| start.eq_ignore_ascii_case("aws") || start.eq_ignore_ascii_case("ssm"))
}

fn own_arn(place: &Place, arn: &str) -> Result<ParameterName, Failure> {
    let name = ParameterName::of_arn(arn).filter(|name| name.place() == *place);
    let name = name.ok_or_else(|| {
        let message = "The ARN must name a parameter of your account in the Region of the request. \
                       Shared parameters are not supported.";
        refuse_with(Validation, message)
    })?;
    check_levels(&name.path)?;
    name.with_valid_length()
}

fn check_levels(path: &str) -> Result<(), Failure> {
    if !path.split('/').all(is_word) {
        let message = "Each level of a name must have one or more letters, digits or the \
                       characters _.-, and one slash separates two levels.";
        return Err(refuse_with(Validation, message));
    }
    if is_reserved(path) {
        let message = "A name cannot begin with \"aws\" or \"ssm\", in any case. This server has \
                       none of AWS's public parameters.";
        return Err(refuse_with(Validation, message));
    }
    if path.split('/').count() > LEVELS_MAX {
        let message = format!("A name can have at most {LEVELS_MAX} levels.");
        return Err(refuse_with(HierarchyLevelLimitExceeded, message));
    }
    Ok(())
}
