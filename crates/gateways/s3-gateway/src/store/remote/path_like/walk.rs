//! Lists the objects or versions of a path-like store in byte order, by walking its directories.
//! Markers, delimiters and paging are applied here, and never left to the store.

use std::collections::VecDeque;
use std::sync::Arc;

use super::directory::{Node, Range, Scope, Source, WINDOW_MIN};
use super::versioning;
use crate::request::KEY_BYTES_MAX;
use crate::store::remote::query::{Kind, Row};
use crate::store::remote::{CONCURRENCY_MAX, Inner, OWN_PREFIX, concurrently};
use crate::store::{
    Entry, ListOptions, NULL_VERSION, PAGE_ENTRIES_MAX, Page, PageMarker, StoreError,
};

/// Maximum number of pages whose nodes are kept between reads. Those beyond it are read again.
const PAGES_AHEAD_MAX: usize = 4;
/// The number of [`Source::Versions`] reads after which a page ends early, because each is slow.
const VERSION_READS_MAX: usize = 100;

/// A listing in progress.
pub(in crate::store::remote) struct Walk {
    scope: Arc<Scope>,
    kind: Kind,
    options: ListOptions,
    /// The rest of the listing, in key order.
    nodes: VecDeque<Node>,
    reads: usize,
}

impl Walk {
    /// Begins a listing of objects or versions.
    pub(in crate::store::remote) async fn new(
        inner: &Arc<Inner>,
        kind: Kind,
        options: &ListOptions,
        version_after: &str,
    ) -> Result<Self, StoreError> {
        // The gateway leaves no delete markers among its own objects.
        let is_own = kind == Kind::Objects && options.prefix.starts_with(OWN_PREFIX);
        let source = match !is_own && versioning::may_have_versions(inner, &options.bucket).await? {
            false => Source::Objects,
            true if kind == Kind::Objects => Source::CurrentVersions,
            true => Source::Versions,
        };
        let mut walk = Self {
            scope: Arc::new(Scope {
                inner: Arc::clone(inner),
                bucket: options.bucket.clone(),
                prefix: options.prefix.clone(),
                source,
            }),
            kind,
            options: options.clone(),
            nodes: VecDeque::new(),
            reads: 0,
        };
        walk.nodes = walk.ranges_after(&options.after, version_after).into();
        Ok(walk)
    }

    /// Returns the number of entries that fill a page and show whether another follows.
    fn window(&self) -> usize {
        let entries = self.options.max.saturating_add(1);
        entries.clamp(WINDOW_MIN, PAGE_ENTRIES_MAX)
    }

    /// Returns the rest of each directory on the path to `marker`, from the innermost one.
    fn ranges_after(&self, marker: &PageMarker, version: &str) -> Vec<Node> {
        let prefix = self.options.prefix.as_str();
        let mut directory = prefix.trim_end_matches(|it| it != '/');
        let window = self.window();
        let (key, is_prefix) = match marker {
            PageMarker::Start => ("", false),
            PageMarker::Key(key) => (key.as_str(), false),
            PageMarker::Prefix(key) => (key.as_str(), true),
        };
        if is_prefix && prefix.starts_with(key) || key > prefix && !key.starts_with(prefix) {
            return Vec::new();
        }
        if key.is_empty() || key < prefix {
            let partial = prefix.strip_prefix(directory).unwrap_or_default();
            return vec![Node::Range(Range::new(directory, window).before(partial))];
        }
        // Further bytes do not change the marker's position among keys, but each slash is a read.
        let end = (KEY_BYTES_MAX + 1..key.len()).find(|at| key.is_char_boundary(*at));
        let key = end.and_then(|end| key.get(..end)).unwrap_or(key);
        let mut ranges = Vec::new();
        loop {
            let rest = key.strip_prefix(directory).unwrap_or_default();
            let child = rest.split_inclusive('/').next().unwrap_or_default();
            let range = Range::new(directory, window);
            if is_prefix && child == rest {
                ranges.push(range.past(child));
                break;
            }
            if !child.ends_with('/') {
                let has_versions = self.scope.source == Source::Versions && !child.is_empty();
                ranges.push(range.after(child, if has_versions { version } else { "" }));
                break;
            }
            ranges.push(range.past(child));
            directory = key.get(..directory.len() + child.len()).unwrap_or(key);
        }
        ranges.into_iter().rev().map(Node::Range).collect()
    }

    /// Lists one page.
    pub(in crate::store::remote) async fn page(mut self) -> Result<Page<Row>, StoreError> {
        let max = self.options.max.min(PAGE_ENTRIES_MAX);
        let mut entries = Vec::new();
        let has_more = loop {
            if self.scope.source == Source::Versions
                && self.reads > VERSION_READS_MAX
                && !entries.is_empty()
                && !matches!(self.nodes.front(), None | Some(Node::Row(_)))
            {
                break true;
            }
            let Some(row) = self.next_row(max + 1 - entries.len()).await? else {
                break false;
            };
            if entries.len() == max {
                break true;
            }
            entries.push(match self.options.common_prefix(&row.key) {
                Some(prefix) => {
                    self.skip(prefix);
                    Entry::Prefix(prefix.to_owned())
                }
                None => Entry::Item(row),
            });
        };
        Ok(super::page(entries, has_more))
    }

    /// Returns the next rows, ignoring the delimiter, or `None` at the end.
    pub(in crate::store::remote) async fn next_rows(
        &mut self,
    ) -> Result<Option<Vec<Row>>, StoreError> {
        let Some(first) = self.next_row(1).await? else {
            return Ok(None);
        };
        let rest = std::iter::from_fn(|| self.pop_row());
        Ok(Some(std::iter::once(first).chain(rest).collect()))
    }

    /// Returns the next row. The caller needs up to `wanted` more entries.
    async fn next_row(&mut self, wanted: usize) -> Result<Option<Row>, StoreError> {
        while !self.nodes.is_empty() {
            if let Some(row) = self.pop_row() {
                return Ok(Some(row));
            }
            self.expand(wanted).await?;
            self.truncate();
        }
        Ok(None)
    }

    fn pop_row(&mut self) -> Option<Row> {
        let Some(Node::Row(row)) = self.nodes.front_mut() else {
            return None;
        };
        let mut row = std::mem::take(row);
        self.nodes.pop_front();
        if self.kind == Kind::Versions && row.id.is_empty() {
            (row.id, row.is_latest) = (NULL_VERSION.to_owned(), true);
        }
        Some(row)
    }

    /// Expands the first node, and concurrently others that the next `wanted` entries need.
    async fn expand(&mut self, wanted: usize) -> Result<(), StoreError> {
        let (mut chosen, mut entries, mut group) = (Vec::new(), 0, None);
        for (at, node) in self.nodes.iter().enumerate() {
            // One row is enough to list a common prefix.
            let prefix = self.options.common_prefix(node.key());
            if prefix.is_some() && prefix == group {
                continue;
            }
            (group, entries) = (prefix, entries + 1);
            match node {
                Node::Row(_) => {}
                // The rest of a directory may be large, so it is read only when it is needed.
                Node::Range(range) if at > 0 && !range.is_whole() => {}
                Node::Range(_) | Node::Candidate(_) => chosen.push(at),
            }
            if entries >= wanted || chosen.len() == CONCURRENCY_MAX {
                break;
            }
        }
        // Working from the back keeps the remaining positions valid.
        let taken = chosen.iter().rev().filter_map(|at| self.nodes.remove(*at));
        let tasks: Vec<_> = taken
            .map(|node| node.expand(Arc::clone(&self.scope)))
            .collect();
        self.reads += tasks.len();
        let expanded = concurrently(tasks).await?;
        for ((removed_before, at), nodes) in chosen.into_iter().enumerate().rev().zip(expanded) {
            let mut tail = self.nodes.split_off(at - removed_before);
            self.nodes.extend(nodes);
            self.nodes.append(&mut tail);
        }
        Ok(())
    }

    /// Bounds the memory of a walk through many nested large directories.
    fn truncate(&mut self) {
        if self.nodes.len() > PAGES_AHEAD_MAX * self.window() {
            self.nodes.truncate(self.window());
            let rest = match self.nodes.back() {
                Some(Node::Row(row)) => {
                    self.ranges_after(&PageMarker::Key(row.key.clone()), &row.id)
                }
                Some(Node::Candidate(key)) => self.ranges_after(&PageMarker::Key(key.clone()), ""),
                // A range extends to the end of its directory.
                Some(range) => self.ranges_after(&PageMarker::Prefix(range.key().to_owned()), ""),
                None => Vec::new(),
            };
            self.nodes.extend(rest);
        }
    }

    /// Drops the remaining keys of a common prefix.
    fn skip(&mut self, prefix: &str) {
        while let Some(node) = self.nodes.front_mut() {
            if !node.key().starts_with(prefix) {
                if let Node::Range(range) = node {
                    range.skip(prefix);
                }
                return;
            }
            self.nodes.pop_front();
        }
    }
}
