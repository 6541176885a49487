//! The stored event selectors of a trail, and the events that they match.

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::{Event, S3_OBJECT};

/// A basic event selector.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SelectorRecord {
    /// Which events it selects.
    #[n(0)]
    pub read_write: ReadWrite,
    /// Whether it selects management events.
    #[n(1)]
    pub includes_management: bool,
    /// The sources whose events it leaves out, such as `kms.amazonaws.com`.
    #[n(2)]
    pub excluded_sources: Vec<String>,
    /// For each of its data resources, the ARN prefixes of the selected S3 objects.
    #[n(3)]
    pub data_resources: Option<Vec<Vec<String>>>,
}

impl SelectorRecord {
    /// Returns whether it matches a management event of `source`.
    pub(super) fn wants(&self, source: &str, read_only: bool) -> bool {
        let mut excluded = self.excluded_sources.iter();
        self.read_write.includes(read_only)
            && self.includes_management
            && !excluded.any(|excluded| excluded == source)
    }

    /// Returns whether it matches a data event for the object `arn`.
    pub(super) fn matches_object(&self, arn: &str, read_only: bool) -> bool {
        let mut prefixes = self.data_resources.iter().flatten().flatten();
        self.read_write.includes(read_only) && prefixes.any(|prefix| arn.starts_with(prefix))
    }
}

/// ReadWriteType.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ReadWrite {
    /// All.
    #[n(1)]
    All,
    /// ReadOnly.
    #[n(2)]
    ReadOnly,
    /// WriteOnly.
    #[n(3)]
    WriteOnly,
}

impl ReadWrite {
    fn includes(self, read_only: bool) -> bool {
        match self {
            Self::All => true,
            Self::ReadOnly => read_only,
            Self::WriteOnly => !read_only,
        }
    }
}

/// An advanced event selector. It matches an event if all of its field selectors do.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AdvancedSelectorRecord {
    /// A descriptive name.
    #[n(0)]
    pub name: Option<String>,
    /// The field selectors.
    #[n(1)]
    pub fields: Vec<FieldSelectorRecord>,
}

impl AdvancedSelectorRecord {
    /// Returns whether its event category is `Data`.
    pub fn is_for_data(&self) -> bool {
        let mut fields = self.fields.iter();
        fields.any(|one| one.field == EventField::Category && one.matches_value("Data"))
    }

    pub(super) fn matches(&self, event: &Event<'_>) -> bool {
        self.fields.iter().all(|field| field.matches(event))
    }
}

/// A condition on one field of an event.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FieldSelectorRecord {
    /// The field.
    #[n(0)]
    pub field: EventField,
    /// Equals, StartsWith and EndsWith. Unless all are empty, one value must match.
    #[n(1)]
    pub select: PatternsRecord,
    /// NotEquals, NotStartsWith and NotEndsWith. No value may match.
    #[n(2)]
    pub deselect: PatternsRecord,
}

impl FieldSelectorRecord {
    fn matches(&self, event: &Event<'_>) -> bool {
        // Patterns are never empty, so none matches a field that the event lacks.
        self.matches_value(match self.field {
            EventField::Category => event.category(),
            EventField::Source => return self.matches_value(&event.source()),
            EventField::Name => event.name(),
            EventField::Type => event.event_type(),
            EventField::ReadOnly if event.is_read_only() => "true",
            EventField::ReadOnly | EventField::FromConsole => "false",
            EventField::ResourceType => event.object_arn().map_or("", |_| S3_OBJECT),
            EventField::ResourceArn => event.object_arn().unwrap_or_default(),
            EventField::CallerArn => event.caller_arn().unwrap_or_default(),
        })
    }

    /// CloudTrail User Guide, "How CloudTrail evaluates multiple conditions for a field".
    fn matches_value(&self, value: &str) -> bool {
        (self.select.count() == 0 || self.select.matches(value)) && !self.deselect.matches(value)
    }
}

/// Literal strings that a field is compared with.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PatternsRecord {
    /// Whole values.
    #[n(0)]
    pub exact: Vec<String>,
    /// Prefixes.
    #[n(1)]
    pub prefixes: Vec<String>,
    /// Suffixes.
    #[n(2)]
    pub suffixes: Vec<String>,
}

impl PatternsRecord {
    /// Returns the number of strings.
    pub fn count(&self) -> usize {
        self.exact.len() + self.prefixes.len() + self.suffixes.len()
    }

    fn matches(&self, value: &str) -> bool {
        self.exact.iter().any(|exact| exact == value)
            || self.prefixes.iter().any(|prefix| value.starts_with(prefix))
            || self.suffixes.iter().any(|suffix| value.ends_with(suffix))
    }
}

/// A field that advanced event selectors can test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum EventField {
    #[n(1)]
    Category,
    #[n(2)]
    Source,
    #[n(3)]
    Name,
    #[n(4)]
    Type,
    #[n(5)]
    ReadOnly,
    #[n(6)]
    ResourceType,
    #[n(7)]
    ResourceArn,
    #[n(8)]
    CallerArn,
    #[n(9)]
    FromConsole,
}

impl EventField {
    /// All fields.
    pub const ALL: [Self; 9] = [
        Self::Category,
        Self::Source,
        Self::Name,
        Self::Type,
        Self::ReadOnly,
        Self::ResourceType,
        Self::ResourceArn,
        Self::CallerArn,
        Self::FromConsole,
    ];

    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Category => "eventCategory",
            Self::Source => "eventSource",
            Self::Name => "eventName",
            Self::Type => "eventType",
            Self::ReadOnly => "readOnly",
            Self::ResourceType => "resources.type",
            Self::ResourceArn => "resources.ARN",
            Self::CallerArn => "userIdentity.arn",
            Self::FromConsole => "sessionCredentialFromConsole",
        }
    }
}
