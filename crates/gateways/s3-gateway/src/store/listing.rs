//! The parameters and results of listings.

use strongroom_base::UnixMillis;

/// Maximum number of entries in a page of a listing.
pub const PAGE_ENTRIES_MAX: usize = 1000;

/// The parameters of a listing.
#[derive(Clone, Debug, Default)]
pub struct ListOptions {
    /// The bucket name.
    pub bucket: String,
    /// Only keys with this prefix are listed.
    pub prefix: String,
    /// Keys that contain it after the prefix are grouped into common prefixes. Empty for none.
    pub delimiter: String,
    /// Where the page begins.
    pub after: PageMarker,
    /// Maximum number of entries, capped at [`PAGE_ENTRIES_MAX`].
    pub max: usize,
}

impl ListOptions {
    /// Returns the common prefix that `key` is grouped under, if any.
    pub(super) fn common_prefix<'k>(&self, key: &'k str) -> Option<&'k str> {
        let rest = key.get(self.prefix.len()..)?;
        let delimiter = Some(self.delimiter.as_str()).filter(|delimiter| !delimiter.is_empty())?;
        let length = rest.find(delimiter)?.checked_add(delimiter.len())?;
        key.get(..self.prefix.len().checked_add(length)?)
    }
}

/// The position after which a page begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PageMarker {
    /// The start of the listing.
    #[default]
    Start,
    /// After this key.
    Key(String),
    /// After all keys with this prefix.
    Prefix(String),
}

/// A page of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T> {
    /// Items and common prefixes, each kind in the store's order.
    pub entries: Vec<Entry<T>>,
    /// Where the next page begins, if there is one.
    pub next: Option<PageMarker>,
    /// The version or upload of the key `next` after which the next page begins.
    pub next_id: Option<String>,
}

impl<T> Page<T> {
    /// Converts the items, and omits those for which `convert` returns `None`.
    pub(crate) fn filter_map<U>(self, convert: impl Fn(T) -> Option<U>) -> Page<U> {
        let entries = self.entries.into_iter().filter_map(|entry| match entry {
            Entry::Item(item) => convert(item).map(Entry::Item),
            Entry::Prefix(prefix) => Some(Entry::Prefix(prefix)),
        });
        Page {
            entries: entries.collect(),
            next: self.next,
            next_id: self.next_id,
        }
    }
}

/// An entry of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry<T> {
    /// An object, version or upload.
    Item(T),
    /// A common prefix.
    Prefix(String),
}

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedObject {
    /// The object key.
    pub key: String,
    /// The ETag, without quotes.
    pub etag: String,
    /// The modification time.
    pub modified: UnixMillis,
    /// The plaintext size.
    pub size: u64,
}

/// A version or delete marker in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedVersion {
    /// The version ID.
    pub version: String,
    /// Whether it is the latest version of its key.
    pub is_latest: bool,
    /// Whether it is a delete marker, which has neither ETag nor content.
    pub is_marker: bool,
    /// The remaining fields.
    pub object: ListedObject,
}
