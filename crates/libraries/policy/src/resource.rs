//! Resource patterns of statements, and ARNs split into parts for comparison.

use crate::context::{Context, Undetermined};
use crate::document::Version;
use crate::pattern::{is_everything, matches_ignoring_case};
use crate::template::Template;

/// The longest ARN that IAM accepts.
const ARN_BYTES_MAX: usize = 2048;

/// The six parts of an ARN: five without colons, and all that follows.
pub(crate) type ArnParts<'a> = [&'a str; 6];

/// Splits `text` at its first five colons. Returns `None` if it has fewer.
pub(crate) fn split_arn(text: &str) -> Option<ArnParts<'_>> {
    let mut parts = text.splitn(6, ':');
    let mut next = || parts.next();
    Some([next()?, next()?, next()?, next()?, next()?, next()?])
}

/// A value of a Resource or NotResource element.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ResourcePattern {
    /// `*`, which matches every resource, and also requests without one.
    Everything,
    Arn {
        heads: [Box<str>; 5],
        last: Template,
    },
    /// Matches no resource.
    Nothing,
}

impl ResourcePattern {
    /// Compiles the pattern `text`. The missing parts of an incomplete ARN default to `*` (IAM User
    /// Guide, "Resource").
    pub(crate) fn new(text: &str, version: Version) -> Self {
        if is_everything(text) {
            return Self::Everything;
        }
        let mut parts = text.splitn(6, ':');
        let heads = std::array::from_fn(|_| parts.next().unwrap_or("*").into());
        match Template::parse(parts.next().unwrap_or("*"), version) {
            Ok(last) => Self::Arn { heads, last },
            Err(_) => Self::Nothing,
        }
    }

    /// The names of the variables, as written.
    pub(crate) fn variables(&self) -> impl Iterator<Item = &str> {
        let template = match self {
            Self::Arn { last, .. } => Some(last),
            Self::Everything | Self::Nothing => None,
        };
        template.into_iter().flat_map(Template::variables)
    }

    /// Returns the pattern's resource part, which follows the fifth colon of the ARN. Variables are
    /// replaced with their values from `context`, and wildcards are kept. Returns `None` if the
    /// pattern is not an ARN whose service part matches `service`, if a variable has no single
    /// value, or if the variables make the part longer than any ARN.
    pub(crate) fn last_part(&self, service: &str, context: &dyn Context) -> Option<String> {
        let Self::Arn { heads, last } = self else {
            return None;
        };
        let [_, _, own_service, ..] = heads;
        matches_ignoring_case(own_service, service)
            .then(|| Some(last.text(context, ARN_BYTES_MAX).ok()??.into_owned()))?
    }

    /// Returns whether the ARN `found` matches. A request without a resource matches only `*`.
    pub(crate) fn fits(
        &self,
        found: Option<&ArnParts<'_>>,
        context: &dyn Context,
    ) -> Result<bool, Undetermined> {
        let (heads, last) = match self {
            Self::Everything => return Ok(true),
            Self::Nothing => return Ok(false),
            Self::Arn { heads, last } => (heads, last),
        };
        let Some([own_heads @ .., own_last]) = found else {
            return Ok(false);
        };
        let mut pairs = heads.iter().zip(own_heads);
        if !pairs.all(|(pattern, part)| matches_ignoring_case(pattern, part)) {
            return Ok(false);
        }
        let resolved = last.pattern(context, own_last.len())?;
        Ok(resolved.is_some_and(|pattern| pattern.fits(own_last)))
    }
}
