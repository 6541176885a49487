//! The filters of a search. A filter on a value that the caller may not read has no result.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{KeyManagerType, KeySpec, KeyState, KeyUsageType, OriginType};
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::alias_arn;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::secrets::Place;

use super::visible::{Attribute, Detail, Visible};

const NAMES: &str = "name, id, alias, description, tag, state, spec, usage, origin, manager, \
                     rotation, material-older-than, unused-for and used-within";
const ALIAS_PREFIX: &str = "alias/";
const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;
/// A shorter name would match the IDs of unrelated keys.
const ID_PREFIX_LENGTH_MIN: usize = 4;

/// Names, aliases and descriptions are in lower case.
pub(super) enum Filter {
    /// An alias, or the start of a key ID.
    Name(String),
    /// Any of these whole key IDs.
    Id(Vec<String>),
    Alias(String),
    Description(String),
    /// `KEY` or `KEY=VALUE`. It is not split, because a key can contain `=`.
    Tag(String),
    OneOf(Attribute, Vec<&'static str>),
    Manager(Vec<&'static str>),
    Rotation(Vec<&'static str>),
    MaterialBefore(Millis),
    IdleSince(Millis),
    UsedAfter(Millis),
}

impl Filter {
    pub(super) fn parse(
        name: &str,
        value: &str,
        now: UnixMillis,
        (account, region): &Place,
    ) -> Result<Self, Failure> {
        let days_ago = || match value.strip_suffix('d').unwrap_or(value).parse::<u32>() {
            Ok(days) => Ok(Millis(now.0.saturating_sub(i64::from(days) * DAY_MILLIS))),
            Err(_) => Err(invalid(name, value, "a number of days, such as 90")),
        };
        let without_arn = || match value.strip_prefix(&alias_arn(region, account, "")) {
            Some(resource) => resource
                .strip_prefix("key/")
                .unwrap_or(resource)
                .to_lowercase(),
            None => value.to_lowercase(),
        };
        Ok(match name {
            "name" => Self::Name(without_arn()),
            "id" => Self::Id(
                value
                    .split(',')
                    .map(|id| id.trim().to_lowercase())
                    .collect(),
            ),
            "alias" => Self::Alias(without_arn()),
            "description" => Self::Description(value.to_lowercase()),
            "tag" => Self::Tag(value.to_owned()),
            "state" => Self::OneOf(
                Attribute::State,
                choices(name, value, KeyState::ALL, KeyState::as_str)?,
            ),
            "spec" => Self::OneOf(
                Attribute::Spec,
                choices(name, value, KeySpec::ALL, KeySpec::as_str)?,
            ),
            "usage" => Self::OneOf(
                Attribute::Usage,
                choices(name, value, KeyUsageType::ALL, KeyUsageType::as_str)?,
            ),
            "origin" => Self::OneOf(
                Attribute::Origin,
                choices(name, value, OriginType::ALL, OriginType::as_str)?,
            ),
            "manager" => Self::Manager(choices(
                name,
                value,
                KeyManagerType::ALL,
                KeyManagerType::as_str,
            )?),
            "rotation" => Self::Rotation(choices(name, value, &["on", "off"], |word| word)?),
            "material-older-than" => Self::MaterialBefore(days_ago()?),
            "unused-for" => Self::IdleSince(days_ago()?),
            "used-within" => Self::UsedAfter(days_ago()?),
            _ => {
                let text = format!("Unknown filter '{name}'. The filters are {NAMES}.");
                return Err(refuse_with(KmsException::Validation, text));
            }
        })
    }

    pub(super) fn detail(&self) -> Detail {
        match self {
            Self::Name(_) | Self::Id(_) | Self::Alias(_) | Self::Manager(_) => Detail::Aliases,
            Self::Description(_)
            | Self::Tag(_)
            | Self::OneOf(..)
            | Self::Rotation(_)
            | Self::MaterialBefore(_) => Detail::Summary,
            Self::IdleSince(_) | Self::UsedAfter(_) => Detail::LastUse,
        }
    }

    /// Returns `None` if the answer depends on a value that the caller may not read.
    pub(super) fn matches(&self, key: &Visible<'_>) -> Option<bool> {
        Some(match self {
            Self::Name(text)
                if text.len() >= ID_PREFIX_LENGTH_MIN && key.id.as_str().starts_with(text) =>
            {
                true
            }
            Self::Name(text) | Self::Alias(text) => {
                key.aliases?.iter().any(|alias| alias_matches(alias, text))
            }
            Self::Id(ids) => ids.iter().any(|id| id == key.id.as_str()),
            Self::Description(text) => key.description()?.contains(text),
            Self::Tag(text) => key.tags()?.iter().any(|tag| {
                text.strip_prefix(tag.key.as_str()).is_some_and(|rest| {
                    rest.is_empty() || rest.strip_prefix('=') == Some(tag.value.as_str())
                })
            }),
            Self::OneOf(attribute, values) => values.contains(&key.attribute(*attribute)?),
            Self::Manager(values) => values.contains(&key.manager().as_str()),
            Self::Rotation(values) => {
                values.contains(&key.next_rotation()?.map_or("off", |_| "on"))
            }
            Self::MaterialBefore(time) => key.material_date()?.is_some_and(|date| date <= *time),
            Self::IdleSince(time) => key.idle_since()? <= *time,
            Self::UsedAfter(time) => key.last_use()? > *time,
        })
    }
}

/// A text that begins with `alias/` matches the start of an alias, and any other text any part.
fn alias_matches(alias: &str, text: &str) -> bool {
    let name = alias
        .strip_prefix(ALIAS_PREFIX)
        .unwrap_or(alias)
        .to_ascii_lowercase();
    match text.strip_prefix(ALIAS_PREFIX) {
        Some(start) => name.starts_with(start),
        None => name.contains(text),
    }
}

/// Parses values that are separated by commas, ignoring case, hyphens and underscores.
fn choices<T: Copy>(
    name: &str,
    values: &str,
    all: &[T],
    spelling: fn(T) -> &'static str,
) -> Result<Vec<&'static str>, Failure> {
    let all: Vec<_> = all.iter().copied().map(spelling).collect();
    let fold = |text: &str| text.trim().replace(['-', '_'], "").to_ascii_lowercase();
    let choose = |value| {
        let found = all.iter().copied().find(|known| fold(known) == fold(value));
        found.ok_or_else(|| invalid(name, value, &format!("one of {}", all.join(", "))))
    };
    values.split(',').map(choose).collect()
}

fn invalid(name: &str, value: &str, expected: &str) -> Failure {
    let text = format!("Invalid value '{value}' for the filter '{name}'. Expected {expected}.");
    refuse_with(KmsException::Validation, text)
}
