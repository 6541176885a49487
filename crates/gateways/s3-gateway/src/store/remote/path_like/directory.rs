//! Reads one directory of a path-like store in the byte order of its keys.
//!
//! SeaweedFS 4.18 lists reliably if the delimiter is `/`, the prefix is a whole directory, and the
//! marker is a plain name in that directory. It sorts by file name, which differs from the order of
//! keys in two ways: the directory `a` precedes `a-1` although its keys follow it, and the versions
//! of `a`, which it keeps in `a.versions`, follow `a-1`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::key_names;
use crate::store::remote::errors::failed;
use crate::store::remote::query::{self, Kind, Row, Rows};
use crate::store::remote::response::{etag, header, is_directory};
use crate::store::remote::target::Target;
use crate::store::remote::{Inner, OWN_PREFIX};
use crate::store::{NULL_VERSION, PAGE_ENTRIES_MAX, StoreError};
use crate::time::parse_http_date;

/// The number of entries to request first. Most directories are small, or form one common prefix.
pub(super) const WINDOW_MIN: usize = 16;
/// The number of consecutive deleted keys that a listing can pass in a bucket with versioning. It
/// is limited by the size of a response with as many objects.
const DELETED_RUN_MAX: usize = 20_000;

/// Where the rows of a listing come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// ListObjectsV2 in a bucket that never had versioning.
    Objects,
    /// ListObjectsV2 in a bucket with versioning.
    CurrentVersions,
    /// ListObjectVersions, for which SeaweedFS scans each parent directory.
    Versions,
}

/// The parameters that all reads of one listing share.
pub(super) struct Scope {
    pub(super) inner: Arc<Inner>,
    pub(super) bucket: String,
    pub(super) prefix: String,
    pub(super) source: Source,
}

/// A part of a listing.
pub(super) enum Node {
    Row(Row),
    /// A key that may have a current version.
    Candidate(String),
    Range(Range),
}

impl Node {
    /// Returns the prefix that all keys of this node share.
    pub(super) fn key(&self) -> &str {
        match self {
            Self::Row(row) => &row.key,
            Self::Candidate(key) => key,
            Self::Range(range) => &range.directory,
        }
    }

    /// Replaces the node with its parts, in key order.
    pub(super) async fn expand(self, scope: Arc<Scope>) -> Result<Vec<Self>, StoreError> {
        match self {
            Self::Row(_) => Ok(vec![self]),
            Self::Candidate(key) => Ok(Vec::from_iter(current_version(&scope, key).await?)),
            Self::Range(range) => range.read(&scope).await,
        }
    }
}

/// The unread keys below a directory, which need not exist.
#[derive(Clone)]
pub(super) struct Range {
    /// Empty for the bucket; otherwise it ends with a slash.
    directory: String,
    /// The name without a slash after which the range begins; `None` for the whole directory.
    marker: Option<String>,
    /// The version of `marker` after which the range begins; empty to exclude all its versions.
    version: String,
    /// Keys with or before this prefix are excluded, even if they follow the marker.
    skipped: Option<String>,
    /// The number of entries to request.
    window: usize,
}

impl Range {
    pub(super) fn new(directory: &str, window: usize) -> Self {
        Self {
            directory: directory.to_owned(),
            marker: None,
            version: String::new(),
            skipped: None,
            window,
        }
    }

    /// Begins the range after `name`, or after one of its versions.
    pub(super) fn after(self, name: &str, version: &str) -> Self {
        Self {
            marker: Some(name.to_owned()),
            version: version.to_owned(),
            ..self
        }
    }

    /// Begins the range shortly before the names that start with `partial`. SeaweedFS does not get
    /// the partial name as the prefix, because it would then omit some directories.
    pub(super) fn before(self, partial: &str) -> Self {
        let mut name = partial.to_owned();
        let Some(last) = name.pop() else {
            return self;
        };
        if let Some(lower) = ('\u{1}'..last).rev().find(|it| *it != '/') {
            name.extend([lower, char::MAX]);
        }
        self.after(&name, "")
    }

    /// Begins the range after all names that start with `partial`, which may end with a slash.
    pub(super) fn past(self, partial: &str) -> Self {
        let mut name = partial.replace('/', ".");
        name.push(char::MAX);
        Self {
            skipped: Some(format!("{}{partial}", self.directory)),
            ..self.after(&name, "")
        }
    }

    /// Moves the range past the keys that start with `prefix`, if it begins among them.
    pub(super) fn skip(&mut self, prefix: &str) {
        if let Some(partial) = prefix.strip_prefix(&self.directory)
            && self
                .marker
                .as_ref()
                .is_some_and(|it| it.starts_with(partial))
        {
            *self = Self::new(&self.directory, WINDOW_MIN).past(partial);
        }
    }

    pub(super) fn is_whole(&self) -> bool {
        self.marker.is_none()
    }

    fn marker(&self) -> &str {
        self.marker.as_deref().unwrap_or_default()
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.directory)
    }

    async fn read(self, scope: &Scope) -> Result<Vec<Node>, StoreError> {
        let is_own = self.directory.starts_with(OWN_PREFIX);
        if is_own && !scope.prefix.starts_with(OWN_PREFIX)
            || !key_names::is_listable(&scope.inner, &scope.bucket, &self.directory).await?
        {
            return Ok(Vec::new());
        }
        let batch = match scope.source {
            Source::Objects | Source::CurrentVersions => self.read_objects(scope).await?,
            Source::Versions => self.read_versions(scope).await?,
        };
        // Entries after the next marker can have unseen predecessors. The next read finds them.
        let end = batch.next.as_ref().map(Self::marker);
        let mut nodes = Vec::new();
        for (name, rows) in batch.entries {
            let key = self.key(&name);
            let is_started = self
                .marker
                .as_ref()
                .is_none_or(|marker| name > *marker || name == *marker && !self.version.is_empty());
            if !is_started
                || end.is_some_and(|end| name.as_str() > end)
                || !key.starts_with(&scope.prefix)
                || self
                    .skipped
                    .as_ref()
                    .is_some_and(|it| key < *it || key.starts_with(it))
            {
                continue;
            }
            if name.ends_with('/') {
                nodes.push(Node::Range(Self::new(&key, WINDOW_MIN)));
            } else if scope.source == Source::CurrentVersions && !name.is_empty() {
                nodes.push(Node::Candidate(key));
            } else {
                nodes.extend(rows.into_iter().map(Node::Row));
            }
        }
        nodes.extend(batch.next.map(Node::Range));
        Ok(nodes)
    }

    async fn read_objects(&self, scope: &Scope) -> Result<Batch, StoreError> {
        let (rows, is_truncated) = self.list_objects(scope, self.window).await?;
        let count = rows.rows.len() + rows.prefixes.len();
        let mut batch = Batch::new(&self.directory, rows);
        let last = batch.last_name().max(self.marker()).to_owned();
        let has_advanced = last != self.marker();
        // Hidden entries, such as deleted keys, use up the window without truncating the response.
        let window =
            if self.key(&last) > scope.prefix && !self.key(&last).starts_with(&scope.prefix) {
                None
            } else if is_truncated {
                Some(self.next_window(has_advanced)?)
            } else if scope.source == Source::Objects {
                (has_advanced && count > self.window / 2).then_some(self.window)
            } else if has_advanced || self.window < PAGE_ENTRIES_MAX {
                Some(PAGE_ENTRIES_MAX)
            } else {
                (self.window < DELETED_RUN_MAX).then_some(DELETED_RUN_MAX)
            };
        batch.next = window.map(|window| self.resume(&last, "", window));
        // These directories precede the marker by name, so the store has not listed them.
        for name in stems(self.marker(), "/") {
            batch.entries.entry(format!("{name}/")).or_default();
        }
        if scope.source == Source::CurrentVersions && batch.next.is_some() {
            for name in stems(&last, VERSIONS_SUFFIX) {
                batch.entries.entry(name.to_owned()).or_default();
            }
        }
        Ok(batch)
    }

    async fn read_versions(&self, scope: &Scope) -> Result<Batch, StoreError> {
        let prefix = self.directory.as_str().max(&scope.prefix);
        let (mut batch, is_truncated) = self.list_versions(scope, prefix).await?;
        if is_truncated {
            let mut last = batch.last_name().max(self.marker()).to_owned();
            if let Some(incomplete) = self.add_late_versions(scope, &last, &mut batch).await? {
                last = incomplete;
            }
            let rows = batch.entries.get(&last);
            let version = rows.and_then(|rows| rows.last()).map_or("", |row| &row.id);
            let has_advanced = last != self.marker() || version != self.version;
            batch.next = Some(self.resume(&last, version, self.next_window(has_advanced)?));
        }
        // ListObjectVersions omits most folder objects.
        if self.is_whole() && !self.directory.is_empty() {
            let folder = folder_object(&scope.inner, &scope.bucket, &self.directory).await?;
            batch.entries.insert(String::new(), Vec::from_iter(folder));
        }
        Ok(batch)
    }

    /// Adds the versions of the names up to `last` that the store lists after it. Returns the first
    /// name whose versions exceed the window.
    async fn add_late_versions(
        &self,
        scope: &Scope,
        last: &str,
        batch: &mut Batch,
    ) -> Result<Option<String>, StoreError> {
        for name in stems(last, VERSIONS_SUFFIX).filter(|name| *name >= self.marker()) {
            let prefix = versions_directory(&self.key(name));
            let (mut late, is_truncated) = self.list_versions(scope, &prefix).await?;
            let Some(mut rows) = late.entries.remove(name) else {
                continue;
            };
            let listed = batch.entries.entry(name.to_owned()).or_default();
            let is_incomplete = is_truncated && rows.len() >= self.window;
            // The null version is a file of its own, and is listed last.
            let is_null = |row: &Row| row.id == NULL_VERSION;
            if !is_incomplete && !rows.iter().any(is_null) {
                rows.extend(listed.pop_if(|row| is_null(row)));
            }
            *listed = rows;
            if is_incomplete {
                return Ok(Some(name.to_owned()));
            }
        }
        Ok(None)
    }

    /// Returns the rest of the range. An empty `name` leaves out only the folder object.
    fn resume(&self, name: &str, version: &str, window: usize) -> Self {
        Self {
            window,
            ..self.clone().after(name, version)
        }
    }

    fn next_window(&self, has_advanced: bool) -> Result<usize, StoreError> {
        if !has_advanced && self.window >= PAGE_ENTRIES_MAX {
            return Err(failed(&"a truncated listing does not advance"));
        }
        Ok(self.window.saturating_mul(4).min(PAGE_ENTRIES_MAX))
    }

    async fn list_objects(&self, scope: &Scope, max: usize) -> Result<(Rows, bool), StoreError> {
        let mut target = objects_target(&scope.bucket, &self.directory, max);
        if !self.marker().is_empty() {
            target = target.with("start-after", self.key(self.marker()));
        }
        let (rows, next) = query::fetch(&scope.inner, Kind::Objects, &target).await?;
        Ok((rows, next.is_some()))
    }

    async fn list_versions(
        &self,
        scope: &Scope,
        prefix: &str,
    ) -> Result<(Batch, bool), StoreError> {
        let mut target = listing_target(&scope.bucket, prefix, self.window).with("versions", "");
        if self.marker.is_some() {
            target = target.with("key-marker", self.key(self.marker()));
        }
        if !self.version.is_empty() {
            target = target.with("version-id-marker", &self.version);
        }
        let (rows, next) = query::fetch(&scope.inner, Kind::Versions, &target).await?;
        Ok((Batch::new(&self.directory, rows), next.is_some()))
    }
}

/// The result of one read of a directory.
struct Batch {
    /// Rows by name. A subdirectory's name ends with a slash, and the folder object's is empty.
    entries: BTreeMap<String, Vec<Row>>,
    next: Option<Range>,
}

impl Batch {
    /// Keeps only the children of `directory`.
    fn new(directory: &str, Rows { rows, prefixes }: Rows) -> Self {
        let mut entries = BTreeMap::<String, Vec<Row>>::new();
        for row in rows {
            if let Some(name) = row.key.strip_prefix(directory)
                && !name.contains('/')
            {
                entries.entry(name.to_owned()).or_default().push(row);
            }
        }
        for prefix in prefixes {
            if let Some(name) = prefix.strip_prefix(directory)
                && name
                    .split_once('/')
                    .is_some_and(|(_, rest)| rest.is_empty())
            {
                entries.entry(name.to_owned()).or_default();
            }
        }
        Self {
            entries,
            next: None,
        }
    }

    /// Returns the greatest name without a slash. The store has listed all files up to it.
    fn last_name(&self) -> &str {
        let names = self.entries.keys().map(|name| name.trim_end_matches('/'));
        names.max().unwrap_or_default()
    }
}

/// The suffix of the directory in which SeaweedFS keeps the versions of a key.
const VERSIONS_SUFFIX: &str = ".versions";

/// Returns the prefix for which SeaweedFS lists the versions of `key`, except the null version.
pub(in crate::store::remote) fn versions_directory(key: &str) -> String {
    format!("{key}{VERSIONS_SUFFIX}")
}

/// Returns the beginnings of `name` that sort after it once `suffix` is appended, shortest first.
fn stems<'n>(name: &'n str, suffix: &'n str) -> impl Iterator<Item = &'n str> {
    (1..=name.len())
        .filter_map(|at| name.split_at_checked(at))
        .filter(move |(stem, rest)| suffix > *rest && !matches!(*stem, "." | ".."))
        .map(|(stem, _)| stem)
}

fn listing_target(bucket: &str, prefix: &str, max: usize) -> Target {
    Target::new(bucket, "")
        .with("encoding-type", "url")
        .with("delimiter", "/")
        .with("max-keys", max)
        .with("prefix", prefix)
}

/// Uses ListObjectsV2, because ListObjects omits a key whose encoding equals the marker.
fn objects_target(bucket: &str, directory: &str, max: usize) -> Target {
    listing_target(bucket, directory, max).with("list-type", 2)
}

/// Returns the object whose key is `directory`. SeaweedFS keeps it in the directory's own entry.
pub(super) async fn folder_object(
    inner: &Inner,
    bucket: &str,
    directory: &str,
) -> Result<Option<Row>, StoreError> {
    let target = objects_target(bucket, directory, 1);
    let (Rows { rows, .. }, _) = query::fetch(inner, Kind::Objects, &target).await?;
    Ok(rows.into_iter().find(|row| row.key == directory))
}

/// Returns whether a directory has entries that a listing shows. It can have hidden ones too.
pub(super) async fn has_entries(
    inner: &Inner,
    bucket: &str,
    directory: &str,
) -> Result<bool, StoreError> {
    let objects = objects_target(bucket, directory, WINDOW_MIN);
    let versions = listing_target(bucket, directory, WINDOW_MIN).with("versions", "");
    for (kind, target) in [(Kind::Objects, objects), (Kind::Versions, versions)] {
        let (Rows { rows, prefixes }, _) = query::fetch(inner, kind, &target).await?;
        let mut keys = rows.iter().map(|row| &row.key).chain(&prefixes);
        if keys.any(|key| key != directory) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Looks up a key, because SeaweedFS also lists a null version that a later version hides.
async fn current_version(scope: &Scope, key: String) -> Result<Option<Node>, StoreError> {
    let target = Target::new(&scope.bucket, &key);
    let headers = scope.inner.client.stat(&target).await?;
    let Some(headers) = headers.filter(|headers| !is_directory(headers)) else {
        return Ok(None);
    };
    let size = header(&headers, "content-length").and_then(|length| length.parse().ok());
    Ok(Some(Node::Row(Row {
        key,
        etag: etag(&headers)?,
        size: size.unwrap_or_default(),
        modified: header(&headers, "last-modified").and_then(|time| parse_http_date(&time)),
        ..Row::default()
    })))
}
