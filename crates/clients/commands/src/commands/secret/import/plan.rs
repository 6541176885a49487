//! Compares one secret with the server, and writes the difference. A history is only ever continued:
//! versions that were added on both sides would give one number to two values.

use serde_json::{Value, json};

use super::batch::{
    CURRENT, Item, KEEP_VERSIONS_TAG, NEWEST, NUMBER_MAX, PREVIOUS, VERSIONS_MAX, Version,
    is_limit, number_in, ranges,
};
use crate::BoxError;
use crate::json::{items, text};
use crate::secrets::{
    Content, NAME_RULE, PENDING, PLACEHOLDER, Secrets, VALUE_BYTES_MAX, check_key, is_valid_name,
    with_version,
};

/// Without [`KEEP_VERSIONS_TAG`], the server deletes older versions.
const VERSIONS_KEPT: usize = 100;
/// A version that is written without a label would become the current one.
const TEMPORARY_LABEL: &str = "strongroom-import";
const LIMITED: &str = "its limit here would destroy imported versions; remove its tag strongroom:max-versions until the last import, or pass --exclude";
const NO_ROOM: &str =
    "the secret has no room here for the new versions; pass --exclude, and copy its value by hand";
const LABELLED_VERSION_LOST: &str = "a version that has a label in the source no longer exists here; pass --exclude, and set its value and labels by hand";
const RENUMBERED: &str = "the server has not kept the numbers of its versions; upgrade the server, and delete the secret there without recovery";
const DIVERGED: &str =
    "the secret exists here with other versions; pass --exclude, or another --prefix";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    Update,
    Keep,
    Skip,
}

pub(super) struct Plan<'a> {
    pub(super) item: &'a Item,
    pub(super) action: Action,
    /// The versions to write.
    pub(super) missing: &'a [Version],
    /// The fields of the current value that the new one lacks.
    dropped_fields: Vec<String>,
    /// What protects the secret in the source, but not here.
    pub(super) dropped_restrictions: Vec<String>,
    /// A warning about values that the source has deleted, and that are readable here.
    leftovers: Option<String>,
}

/// A plan, or the reason why the secret cannot be imported.
type Verdict<'a> = Result<Plan<'a>, &'static str>;

impl Action {
    pub(super) const ALL: [Self; 4] = [Self::Create, Self::Update, Self::Keep, Self::Skip];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Create => "new",
            Self::Update => "changed",
            Self::Keep => "unchanged",
            Self::Skip => "skipped",
        }
    }
}

impl<'a> Plan<'a> {
    /// Only reads from the server.
    pub(super) fn make(
        target: &mut Secrets,
        item: &'a Item,
        key: Option<&str>,
    ) -> Result<Verdict<'a>, BoxError> {
        let plan_with = |action, missing, leftovers| {
            Ok(Ok(Self {
                item,
                action,
                missing,
                dropped_fields: Vec::new(),
                dropped_restrictions: Vec::new(),
                leftovers,
            }))
        };
        let plan = |action, missing| plan_with(action, missing, None);
        let Some(first) = item.versions.first() else {
            return plan_with(Action::Skip, &[], leftover_secret(target, item));
        };
        if let Err(reason) = check_limits(item) {
            return Ok(Err(reason));
        }
        let Some(described) = target.find("DescribeSecret", &item.name, json!({}))? else {
            return plan(Action::Create, &item.versions);
        };
        if described.get("DeletedDate").is_some() {
            return Ok(Err(
                "the secret is deleted here; run `strongroom secret restore`, or pass --exclude",
            ));
        }
        if item.location == Some((target.0.url()?, text(&described, "ARN").to_owned())) {
            return Ok(Err(
                "the source is the destination; check `strongroom whoami`",
            ));
        }
        check_key(&described, key)?;
        if let (None, Some(content)) = (&first.id, &first.content) {
            return match target.find_version(&item.name, None)? {
                Some(stored) if stored.matches(content) => plan(Action::Keep, &[]),
                stored => Ok(Ok(Self {
                    item,
                    action: Action::Update,
                    missing: &item.versions,
                    dropped_fields: stored
                        .map_or_else(Vec::new, |stored| stored.fields_missing_in(content)),
                    dropped_restrictions: Vec::new(),
                    leftovers: None,
                })),
            };
        }
        let stored = target.versions(&item.name)?;
        let Some((shared, missing)) = split_history(item, &stored) else {
            return Ok(Err(DIVERGED));
        };
        let pruned = stored.iter().filter_map(|stored| as_pruned(item, stored));
        let pruned: Vec<Version> = pruned.collect();
        let known: Vec<&Version> = pruned.iter().chain(shared).collect();
        let Some(readable) = compare_shared(target, item, &known, &stored)? else {
            return Ok(Err(DIVERGED));
        };
        let leftovers = (!readable.is_empty()).then(|| {
            format!(
                "deleted versions stay readable here until you run `bao kv destroy -versions={}` on the Vault port",
                readable.join(",")
            )
        });
        let gaps = Vec::from_iter(
            shared
                .iter()
                .filter(|version| !item.is_numbered && !is_among(version, &stored)),
        );
        let leftovers = leftovers.or_else(|| {
            (!gaps.is_empty()).then(|| {
                format!(
                    "{} of the source's earlier versions are not here",
                    gaps.len()
                )
            })
        });
        let plan = |action, missing| plan_with(action, missing, leftovers);
        let mut lost_labels = gaps.iter().flat_map(|version| &version.labels);
        // A version gets its labels after all writes, so a limit would not spare it.
        let is_limited = items(&described, "Tags").iter().any(is_limit);
        let newest = known.last();
        let number = newest.and_then(|version| item.number_of(version));
        let (number, last) = (number.unwrap_or(0) as u64, last_number(target, item)?);
        if last.is_some_and(|last| last < number) {
            return Ok(Err(RENUMBERED));
        }
        let is_ahead = stored.last().map(id_of) != newest.and_then(|version| version.id.as_deref())
            || last.is_some_and(|last| last > number);
        // If both sides drop old versions, the writes displace only those that the source has pruned.
        let has_room = stored.len() + missing.len() <= VERSIONS_MAX
            || (item.is_numbered && drops_oldest(target, item)?);
        match (is_ahead, missing) {
            (true, []) => plan(Action::Skip, &[]),
            (true, _) => Ok(Err(DIVERGED)),
            (false, _) if lost_labels.any(|label| label != PREVIOUS) => {
                Ok(Err(LABELLED_VERSION_LOST))
            }
            (false, []) if next_label_move(item, &stored).is_none() => plan(Action::Keep, &[]),
            (false, _) if is_limited => Ok(Err(LIMITED)),
            (false, _) if !has_room => Ok(Err(NO_ROOM)),
            (false, _) => plan(Action::Update, missing),
        }
    }

    pub(super) fn note(&self) -> Option<String> {
        let is_ahead = self.action == Action::Skip && !self.item.versions.is_empty();
        let dropped = self.dropped_restrictions.join("; ");
        let notes = [
            is_ahead.then(|| "it has all these versions here, and newer ones".to_owned()),
            self.loss(),
            (!dropped.is_empty()).then(|| format!("dropped: {dropped}")),
            self.item.note.clone(),
            self.leftovers.clone(),
        ];
        let notes: Vec<String> = notes.into_iter().flatten().collect();
        (!notes.is_empty()).then(|| notes.join("; "))
    }

    /// Names the fields that programs will no longer get.
    pub(super) fn loss(&self) -> Option<String> {
        let (count, names) = (self.dropped_fields.len(), self.dropped_fields.join(", "));
        (count > 0).then(|| format!("the new version lacks {count} of its fields: {names}"))
    }

    /// Returns the numbers that would get a placeholder although the source still has their values.
    pub(super) fn avoidable_gaps(&self) -> Vec<usize> {
        let missing = self.missing.iter();
        let numbers = missing.filter_map(|version| self.item.number_of(version));
        numbers
            .filter(|number| self.item.recoverable.contains(number))
            .collect()
    }

    /// Writes the missing versions, and fails unless the server then has what the source has.
    pub(super) fn apply(&self, target: &mut Secrets, key: Option<&str>) -> Result<(), BoxError> {
        if matches!(self.action, Action::Keep | Action::Skip) {
            return Ok(());
        }
        let (item, placeholder) = (self.item, Content::of_text(PLACEHOLDER));
        if self.action == Action::Update
            && self.outgrows_default(target)?
            && !drops_oldest(target, item)?
        {
            target.call(
                "TagResource",
                &item.name,
                json!({ "Tags": [retention_tag()] }),
            )?;
        }
        for (index, version) in self.missing.iter().enumerate() {
            let number = item.number_of(version);
            let (operation, input) = match (self.action, index) {
                (Action::Create, 0) => (
                    "CreateSecret",
                    json!({
                        "KmsKeyId": key, "Description": item.description, "Tags": tags(item),
                        "DropOldestVersions": item.drops_oldest.then_some(true),
                        "VersionNumber": number,
                    }),
                ),
                _ if version.is_current() => ("PutSecretValue", json!({ "VersionNumber": number })),
                _ => (
                    "PutSecretValue",
                    json!({ "VersionStages": [TEMPORARY_LABEL], "VersionNumber": number }),
                ),
            };
            let content = version.content.as_ref().unwrap_or(&placeholder);
            target.call(
                operation,
                &item.name,
                with_version(input, version.id.as_deref(), content),
            )?;
        }
        if item.versions.iter().any(|version| version.id.is_some()) {
            self.move_labels(target)?;
        }
        match Self::make(target, item, key)? {
            Ok(Self {
                action: Action::Keep,
                ..
            }) => Ok(()),
            Err(RENUMBERED) => Err(format!("{}: {RENUMBERED}", item.name).into()),
            _ => Err(format!(
                "{} differs from the source after the import; stop other writers",
                item.name
            )
            .into()),
        }
    }

    /// Returns whether the history needs [`KEEP_VERSIONS_TAG`], counting the versions that only the
    /// copy has. The import's own writes would otherwise destroy some.
    fn outgrows_default(&self, target: &mut Secrets) -> Result<bool, BoxError> {
        let item = self.item;
        let is_history = self.missing.iter().any(|version| version.id.is_some());
        Ok(needs_retention(item)
            || (is_history
                && target.versions(&item.name)?.len() + self.missing.len() > VERSIONS_KEPT))
    }

    fn move_labels(&self, target: &mut Secrets) -> Result<(), BoxError> {
        let item = self.item;
        // Each label moves at most once, but AWSCURRENT also moves AWSPREVIOUS.
        for _ in labels(item) {
            let Some(input) = next_label_move(item, &target.versions(&item.name)?) else {
                break;
            };
            target.call("UpdateSecretVersionStage", &item.name, input)?;
        }
        Ok(())
    }
}

/// Fails if no server can hold `item`.
pub(super) fn check_limits(item: &Item) -> Result<(), &'static str> {
    if !is_valid_name(&item.name) {
        return Err(NAME_RULE);
    }
    if item.versions.len() > VERSIONS_MAX {
        return Err("it has more than 1,000 versions; pass --exclude or --current-only");
    }
    if item.versions.last().and_then(|last| item.number_of(last)) > Some(NUMBER_MAX) {
        return Err("its version number exceeds a billion; pass --exclude or --current-only");
    }
    let mut values = item
        .versions
        .iter()
        .filter_map(|version| version.content.as_ref());
    values.try_for_each(|content| match content.bytes().len() {
        0 => Err("a secret cannot be empty; pass --exclude"),
        1..=VALUE_BYTES_MAX => Ok(()),
        _ => Err("a secret holds at most 64 KiB; use `strongroom encrypt` for this value"),
    })
}

/// Fails if the import would leave out versions that the source can undelete.
pub(super) fn check_gaps(numbers: &[usize]) -> Result<(), String> {
    match numbers {
        [] => Ok(()),
        _ => Err(format!(
            "its versions {} are deleted, and no later import could add them; undelete them in \
             the source, or pass --allow-gaps",
            ranges(numbers)
        )),
    }
}

/// Returns a warning if the source has deleted a secret that has a value here.
fn leftover_secret(target: &mut Secrets, item: &Item) -> Option<String> {
    // A secret that is skipped must not fail the import.
    let is_readable =
        item.is_deleted && matches!(target.find_version(&item.name, None), Ok(Some(_)));
    is_readable
        .then(|| "it stays readable here until you run `strongroom secret delete`".to_owned())
}

/// Returns the last number that a version got here, which may have been destroyed since. A server that
/// does not report it cannot destroy versions.
fn last_number(target: &mut Secrets, item: &Item) -> Result<Option<u64>, BoxError> {
    if !item.is_numbered {
        return Ok(None);
    }
    let input = json!({ "MaxResults": 1, "IncludeLastNumber": true });
    let listed = target.call("ListSecretVersionIds", &item.name, input)?;
    Ok(listed.get("LastNumber").and_then(Value::as_u64))
}

/// Returns the numbers of the versions that the source has deleted and that are readable here, or
/// `None` if another version differs. A version that was destroyed here matches any value.
fn compare_shared(
    target: &mut Secrets,
    item: &Item,
    shared: &[&Version],
    stored: &[Value],
) -> Result<Option<Vec<String>>, BoxError> {
    let mut readable = Vec::new();
    for version in shared {
        if !is_among(version, stored) {
            continue;
        }
        let found = target.find_version(&item.name, version.id.as_deref())?;
        match (&version.content, found) {
            (Some(content), Some(found)) if found.matches(content) => {}
            (Some(_), _) => return Ok(None),
            (None, Some(found)) if found.text() != Some(PLACEHOLDER) => {
                readable.extend(item.number_of(version).map(|number| number.to_string()));
            }
            (None, _) => {}
        }
    }
    Ok(Some(readable))
}

/// Splits the source's versions into the stored ones and the rest, unless a number would change.
fn split_history<'a>(item: &'a Item, stored: &[Value]) -> Option<(&'a [Version], &'a [Version])> {
    let versions = &item.versions;
    if !item.is_numbered {
        // Writes here may have destroyed some of the earlier ones.
        let last = versions
            .iter()
            .rposition(|version| is_among(version, stored));
        return versions.split_at_checked(last.map_or(0, |last| last + 1));
    }
    // Vault clients may have destroyed or pruned some of the stored ones.
    let mut rest = versions.as_slice();
    for stored in stored.iter().filter(|it| as_pruned(item, it).is_none()) {
        if rest.is_empty() {
            break;
        }
        let index = rest
            .iter()
            .position(|version| version.id.as_deref() == Some(id_of(stored)))?;
        rest = rest.get(index + 1..)?;
    }
    versions.split_at_checked(versions.len() - rest.len())
}

/// Returns a version of an earlier import, if it precedes all that the source still has.
fn as_pruned(item: &Item, stored: &Value) -> Option<Version> {
    let (number, oldest) = (number_in(id_of(stored))?, item.versions.first()?);
    (number < item.number_of(oldest)?).then(|| Version::numbered(number, None))
}

fn is_among(version: &Version, stored: &[Value]) -> bool {
    stored
        .iter()
        .any(|stored| version.id.as_deref() == Some(id_of(stored)))
}

fn id_of(stored: &Value) -> &str {
    text(stored, "VersionId")
}

/// Returns the labels that follow the source, in the order in which they must move.
fn labels(item: &Item) -> impl Iterator<Item = &str> {
    let own = item
        .versions
        .iter()
        .flat_map(|version| &version.labels)
        .map(String::as_str);
    [TEMPORARY_LABEL, CURRENT, PREVIOUS, PENDING]
        .into_iter()
        .chain(own)
}

/// Returns the input of UpdateSecretVersionStage for the first label that is in the wrong place.
fn next_label_move(item: &Item, stored: &[Value]) -> Option<Value> {
    labels(item).find_map(|label| {
        let from = stored.iter().find(|version| {
            items(version, "VersionStages")
                .iter()
                .any(|own| own == label)
        });
        let to = item
            .versions
            .iter()
            .find(|version| version.labels.iter().any(|own| own == label))
            .filter(|version| is_among(version, stored));
        let (from, to) = (
            from.map(id_of),
            to.and_then(|version| version.id.as_deref()),
        );
        (from != to).then(
            || json!({ "VersionStage": label, "RemoveFromVersionId": from, "MoveToVersionId": to }),
        )
    })
}

fn needs_retention(item: &Item) -> bool {
    item.is_numbered || item.versions.len() > VERSIONS_KEPT
}

/// Returns whether the secret goes on dropping its oldest versions when it is full. Only a Vault path
/// that has begun to keep more than fit here takes that back.
fn drops_oldest(target: &mut Secrets, item: &Item) -> Result<bool, BoxError> {
    if item.is_numbered && !item.drops_oldest {
        return Ok(false);
    }
    let described = target.call("DescribeSecret", &item.name, json!({}))?;
    let mut tags = items(&described, "Tags").iter();
    Ok(tags.any(|tag| text(tag, "Key") == KEEP_VERSIONS_TAG && text(tag, "Value") == NEWEST))
}

fn retention_tag() -> Value {
    json!({ "Key": KEEP_VERSIONS_TAG, "Value": "true" })
}

fn tags(item: &Item) -> Option<Vec<Value>> {
    let mut tags = item.tags.clone();
    if needs_retention(item) && !tags.iter().any(|tag| text(tag, "Key") == KEEP_VERSIONS_TAG) {
        tags.push(retention_tag());
    }
    (!tags.is_empty()).then_some(tags)
}
