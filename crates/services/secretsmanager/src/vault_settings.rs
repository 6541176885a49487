//! The settings in the metadata of Vault's KV engine, which tags hold.

use super::records::secrets::SecretRecord;
use super::versions::VERSIONS_MAX;

/// The tag with the number of versions that a write leaves. 0 sets no limit.
pub const MAX_VERSIONS_TAG: &str = "strongroom:max-versions";
/// The tag of a secret that Vault clients write only with check-and-set, if its value is `true`.
pub const CAS_REQUIRED_TAG: &str = "strongroom:cas-required";

/// The value that `strongroom secret import` gives a version that its source had deleted.
pub const PLACEHOLDER: &str = "This version was deleted before the import.";

/// The input member with which CreateSecret gives `strongroom:keep-versions` the value `newest`.
/// The request has the value `true`, because stored policies allow no other.
pub const DROP_OLDEST: &str = "DropOldestVersions";
/// The value of `strongroom:keep-versions` with which a full secret drops a version to take a new one.
pub(super) const NEWEST: &str = "newest";

/// Returns whether a secret can hold `count` versions.
pub fn is_valid_limit(count: u32) -> bool {
    usize::try_from(count).is_ok_and(|count| count <= VERSIONS_MAX)
}

/// Returns the number of versions that a write leaves, if that is limited.
pub fn max_versions(record: &SecretRecord) -> Option<u32> {
    let count = value_of(record, MAX_VERSIONS_TAG)?.parse().ok()?;
    (count > 0).then_some(count)
}

/// Returns whether Vault clients must name the version that they replace.
pub fn is_cas_required(record: &SecretRecord) -> bool {
    value_of(record, CAS_REQUIRED_TAG) == Some("true")
}

/// Removes the settings. In Vault, a path that is deleted and written again has none.
pub(super) fn clear(record: &mut SecretRecord) {
    let settings = [MAX_VERSIONS_TAG, CAS_REQUIRED_TAG];
    record.tags.retain(|tag| !settings.contains(&&*tag.key));
    record.custom_metadata = None;
}

/// Returns the value of a tag.
pub(super) fn value_of<'r>(record: &'r SecretRecord, key: &str) -> Option<&'r str> {
    let found = record.tags.iter().find(|tag| tag.key == key);
    found.map(|tag| tag.value.as_str())
}
