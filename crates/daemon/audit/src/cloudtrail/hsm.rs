//! How a search finds the events of an HSM's keys, and the gaps in the record of their uses.
//!
//! A label is neither unique nor permanent, and a handle is unique only in its cluster. A label
//! therefore leads to the name `CLUSTER/HANDLE` of each key that has had it.

use std::fmt::Write;
use std::ops::RangeInclusive;

use strongroom_aws::time::parse_iso8601;
use strongroom_base::UnixMillis;

use super::{Event, Fact, Filter};
use crate::log::Summary;
use crate::name::Name;
use crate::record::{Record, Value};

/// The operation of a total of the uses of an HSM key.
pub const USE_HSM_KEY: &str = "UseHsmKey";
/// The operation of a period in which such uses may be missing from the log.
pub const HSM_USE_GAP: &str = "HsmUseGap";
/// The cause of a gap that hides only denied uses.
pub const DENIED_OVERFLOW: &str = "denied-overflow";
/// The number of bytes of a label that the log has.
pub const HSM_LABEL_BYTES_MAX: usize = 128;

/// The operations of the *late* events, which are logged after the period that they describe.
pub(crate) const LATE_OPERATIONS: [&str; 2] = [USE_HSM_KEY, HSM_USE_GAP];

/// The kinds of use in totals. Each is also an operation that finds them.
pub const HSM_USES: [&str; 12] = [
    "copy",
    "decapsulate",
    "decrypt",
    "derive",
    "encapsulate",
    "encrypt",
    "export",
    "read",
    "sign",
    "unwrap",
    "verify",
    "wrap",
];
/// The operations of KMS that totals do not tell apart from others, each with its kind of use.
const MERGED_USES: [(&str, &str); 3] = [
    ("DeriveSharedSecret", "derive"),
    ("GenerateMac", "sign"),
    ("VerifyMac", "verify"),
];

const SERVICE: &str = "cloudhsm";
const CLUSTER_PREFIX: &str = "cluster-";
const CLUSTER_ID_LENGTH: usize = CLUSTER_PREFIX.len() + 11;

/// Returns a label as the log has it. A byte that is not UTF-8 becomes `\xff`, and a character that
/// could disturb a terminal or hide other text becomes `\u{1b}`.
pub fn hsm_label_text(label: &[u8]) -> String {
    let mut text = String::new();
    for chunk in label
        .get(..HSM_LABEL_BYTES_MAX)
        .unwrap_or(label)
        .utf8_chunks()
    {
        for character in chunk.valid().chars() {
            match character {
                _ if character.is_control() => text.extend(character.escape_debug()),
                _ if is_invisible(character) => text.extend(character.escape_unicode()),
                _ => text.push(character),
            }
        }
        for byte in chunk.invalid() {
            let _infallible = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// Returns whether `character` is an unusual space, or a Default_Ignorable_Code_Point of Unicode.
/// Rust's own escaping would also take the combining marks that many scripts need.
fn is_invisible(character: char) -> bool {
    character.is_whitespace() && character != ' '
        || matches!(
            character,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}'..='\u{1160}' | '\u{17b4}'..='\u{17b5}'
                | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
                | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}'
                | '\u{fff0}'..='\u{fff8}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}'
                | '\u{e0000}'..='\u{e0fff}'
        )
}

/// Returns the kind of use that totals have for `operation`.
pub fn hsm_use_of(operation: &str) -> Option<&'static str> {
    let own = HSM_USES.into_iter().map(|kind| (kind, kind));
    own.chain(MERGED_USES)
        .find_map(|(name, kind)| name.eq_ignore_ascii_case(operation).then_some(kind))
}

/// Returns the ID of the cluster in its ARN, in its ID, or in `CLUSTER/HANDLE`.
fn cluster_in(name: &str) -> Option<&str> {
    let name = Some(Name::of(name)).filter(|name| matches!(name.kind, "" | "cluster"))?;
    let id = name.id.split('/').next();
    id.filter(|id| id.starts_with(CLUSTER_PREFIX) && id.len() == CLUSTER_ID_LENGTH)
}

impl Record {
    /// Returns a detail of an HSM's event.
    pub fn hsm_detail(&self, name: &str) -> Option<&str> {
        let details = self.details.as_ref().filter(|_| self.service == SERVICE)?;
        details.get(name)?.as_text()
    }

    /// Returns the HSM user who ran the command of an HSM's event, and those who approved it.
    pub(super) fn hsm_users(&self) -> impl Iterator<Item = &str> {
        let details = self.details.as_ref().filter(|_| self.service == SERVICE);
        let approvers = match details.and_then(|details| details.get("approvers")) {
            Some(Value::List(names)) => names.as_slice(),
            _ => &[],
        };
        let approvers = approvers.iter().filter_map(Value::as_text);
        self.hsm_detail("user").into_iter().chain(approvers)
    }

    /// Returns `unix:NAME` for an HSM's event whose client ran on the server.
    pub(super) fn hsm_unix_account(&self) -> Option<&str> {
        self.hsm_detail("source")
            .filter(|source| source.starts_with("unix:"))
    }

    /// Returns `CLUSTER/HANDLE` for an event of an HSM's key or other object.
    pub(crate) fn hsm_object(&self) -> Option<String> {
        let (cluster, handle) = (self.hsm_detail("clusterId")?, self.hsm_detail("object")?);
        Some(format!("{cluster}/{handle}"))
    }
}

impl Event<'_> {
    /// Tests the names of the clusters, HSMs and keys in an event of CloudHSM.
    pub(super) fn has_hsm_resource(&self, test: &dyn Fn(Name<'_>) -> bool) -> bool {
        // A label can look like the ID of a backup.
        let is_of_key = self.record.hsm_detail("label").is_some();
        self.record.service == SERVICE
            && self.has_resource(&|name| (is_of_key || name.kind != "backup") && test(name))
    }

    /// Returns whether it is a total of the uses that `operation` names.
    pub(super) fn is_total_of(&self, operation: &str) -> bool {
        let kind = self.record.hsm_detail("use");
        kind.is_some() && kind == hsm_use_of(operation)
    }

    /// Returns the start of the period that a late event describes, and else the time of the event.
    fn began(&self) -> UnixMillis {
        let detail = |name| self.record.hsm_detail(name);
        let start = detail("first").or_else(|| detail("from"));
        start
            .and_then(parse_iso8601)
            .map_or(self.time(), |start| start.min(self.time()))
    }
}

impl Filter {
    /// Returns whether it asks about an HSM, once its names are resolved. Only such a search is
    /// incomplete across a gap.
    pub fn asks_about_hsm(&self) -> bool {
        let is_use = |name: &String| name.eq_ignore_ascii_case(USE_HSM_KEY);
        self.operations.iter().any(is_use)
            || self.typed_cluster().is_some()
            || self.synonyms.facts.contains(&Fact::Hsm)
    }

    /// Returns the cluster in the resource's name. A label names none, because its key can be in a
    /// clone that has not logged it.
    fn typed_cluster(&self) -> Option<&str> {
        let typed = self.resource.as_deref().and_then(cluster_in);
        // A label or alias that merely looks like an ID leads to another name.
        typed.filter(|_| self.resources().all(|name| cluster_in(name) == typed))
    }

    /// Returns the filter for the gaps that a search reports, unless it is for one request or for the
    /// ARN of another service's resource. Its resource is the ID of the only cluster that matters, if
    /// there is one.
    pub fn of_hsm_gaps(&self) -> Option<Self> {
        // Any other name can be a label that a cluster has never logged.
        let is_foreign = |name: &str| !matches!(Name::of(name).kind, "" | "cluster");
        let is_unrelated =
            self.resource.as_deref().is_some_and(is_foreign) && !self.asks_about_hsm();
        (self.request.is_none() && !is_unrelated).then(|| Self {
            operations: vec![HSM_USE_GAP.to_owned()],
            resource: self.typed_cluster().map(str::to_owned),
            includes_late_events: true,
            ..Self::default()
        })
    }

    /// Returns whether `event` belongs to a search of `period`.
    pub fn is_in_period(&self, event: &Event<'_>, period: &RangeInclusive<UnixMillis>) -> bool {
        let began = match self.includes_late_events {
            true => event.began(),
            false => event.time(),
        };
        *period.start() <= event.time() && began <= *period.end()
    }

    /// Returns false only if no event of the summarized records belongs to a search of `period`.
    pub fn may_be_in_period(&self, summary: &Summary, period: &RangeInclusive<UnixMillis>) -> bool {
        let may_have_late =
            self.includes_late_events && LATE_OPERATIONS.iter().any(|name| summary.may_name(name));
        let end = match may_have_late {
            true => UnixMillis(i64::MAX),
            false => *period.end(),
        };
        summary.may_overlap(*period.start(), end)
    }

    /// Returns a key's reference as the log has it, in decimal, and after its cluster if it has one.
    pub(super) fn handle_spelling(&self) -> Option<String> {
        let (cluster, digits) = self.resource.as_ref()?.split_once("0x")?;
        let handle = u64::from_str_radix(digits, 16).ok()?;
        (cluster.is_empty() || cluster.starts_with(CLUSTER_PREFIX) && cluster.ends_with('/'))
            .then(|| format!("{cluster}{handle}"))
    }

    /// Returns the resource as the log would have it as a label, if that is another text.
    pub(super) fn label_spelling(&self) -> Option<String> {
        let name = self
            .resource
            .as_ref()
            .filter(|name| !name.starts_with("arn:"))?;
        Some(hsm_label_text(name.as_bytes())).filter(|label| label != name)
    }
}
