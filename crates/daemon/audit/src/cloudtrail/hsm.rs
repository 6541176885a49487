//! How a search finds the events of an HSM's keys, and the gaps in the record of their uses.
//!
//! A label is neither unique nor permanent, and a handle is unique only in its cluster. A label
//! therefore leads to the name `CLUSTER/HANDLE` of each key that has had it.

use std::fmt::Write;

use strongroom_aws::time::parse_iso8601;
use strongroom_base::UnixMillis;

use super::{Event, Filter, OutcomeFilter};
use crate::name::Name;
use crate::record::Record;
use crate::synonyms::Synonyms;

/// The operation of a total of the uses of an HSM key.
pub const USE_HSM_KEY: &str = "UseHsmKey";
/// The operation of a period in which such uses may be missing from the log.
pub const HSM_USE_GAP: &str = "HsmUseGap";
/// The cause of a gap that hides only denied uses.
pub const DENIED_OVERFLOW: &str = "denied-overflow";
/// The number of bytes of a label that the log has.
pub const HSM_LABEL_BYTES_MAX: usize = 128;

const SERVICE: &str = "cloudhsm";
const CLUSTER_PREFIX: &str = "cluster-";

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

impl Record {
    /// Returns a detail of an HSM's event.
    pub fn hsm_detail(&self, name: &str) -> Option<&str> {
        let details = self.details.as_ref().filter(|_| self.service == SERVICE)?;
        details.get(name)?.as_text()
    }

    /// Returns `CLUSTER/HANDLE` for an event of an HSM's key or other object.
    pub(crate) fn hsm_object(&self) -> Option<String> {
        let (cluster, handle) = (self.hsm_detail("clusterId")?, self.hsm_detail("object")?);
        Some(format!("{cluster}/{handle}"))
    }
}

impl Event<'_> {
    /// Returns the time of the first use for a total, and else the time of the event.
    pub(super) fn began(&self) -> UnixMillis {
        let first = self.record.hsm_detail("first").and_then(parse_iso8601);
        first.map_or(self.time(), |first| first.min(self.time()))
    }
}

impl Filter {
    /// Makes a search that ends at `end` find all uses of HSM keys until then, although a total is
    /// logged after its uses. Returns the time until which the log must be read.
    pub fn include_late_totals(&mut self, end: UnixMillis) -> UnixMillis {
        if self.is_summary || self.of_hsm_gaps().is_none() {
            return end;
        }
        self.uses_until = Some(end.0);
        UnixMillis(i64::MAX)
    }

    /// Returns whether a filter from [`Self::of_hsm_gaps`] selects the gaps of the cluster `id`.
    pub fn concerns_cluster(&self, id: &str) -> bool {
        self.resource.is_none() || self.resources().any(|name| name == id)
    }

    /// Returns the filter for the gaps that can hide events from this one, whose names must have
    /// been resolved. A search that asks for neither an HSM's names, nor its uses, nor all
    /// refusals has none.
    pub fn of_hsm_gaps(&self) -> Option<Self> {
        let is_use = |name: &String| name.eq_ignore_ascii_case(USE_HSM_KEY);
        let seeks_refusals = !self.needs_synonyms()
            && matches!(
                self.outcome,
                Some(OutcomeFilter::Denied | OutcomeFilter::Failed)
            );
        let seeks_uses = self.operations.iter().any(is_use)
            || self.operations.is_empty() && (self.synonyms.concerns_hsm || seeks_refusals);
        if !seeks_uses || self.request.is_some() {
            return None;
        }
        // Without a cluster among its names, the search concerns every cluster.
        let mut clusters = self
            .resources()
            .filter_map(|name| Name::of(name).id.split('/').next())
            .filter(|id| id.starts_with(CLUSTER_PREFIX))
            .map(str::to_owned);
        Some(Self {
            operations: vec![HSM_USE_GAP.to_owned()],
            resource: clusters.next(),
            synonyms: Synonyms {
                resources: clusters.collect(),
                ..Synonyms::default()
            },
            ..Self::default()
        })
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

    /// Returns whether `event` shows that the resource is a cluster or belongs to one. In a search
    /// without a resource, it asks whether the principal is an HSM user.
    pub(super) fn names_hsm(&self, event: &Event<'_>) -> bool {
        let record = event.record;
        if self.resource.is_none() {
            let user = record.hsm_detail("user");
            return user.is_some_and(|user| self.is_principal(Name::plain(user).in_any_case()));
        }
        let is_of_key = record.hsm_detail("label").is_some();
        record.service == SERVICE
            && event.has_resource(&|name| {
                (is_of_key || name.kind != "backup") && self.is_resource(name)
            })
    }
}
