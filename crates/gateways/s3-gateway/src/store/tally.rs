//! Counts envelopes by their KMS key.

use strongroom_aws::s3::admission::{Bucket, KeyCount, ObjectCounts};

use super::{Entry, ListOptions, PAGE_ENTRIES_MAX, Store, StoreError};
use crate::object::{Envelope, Wrapped};

/// A count in progress.
pub struct Tally(ObjectCounts);

impl Tally {
    /// Begins a count of the keys with these ARNs.
    pub(crate) fn new(key_arns: Vec<String>) -> Self {
        let keys = key_arns.into_iter().map(|arn| (arn, KeyCount::default()));
        Self(ObjectCounts {
            keys: keys.collect(),
            unreadable: 0,
        })
    }

    pub(crate) fn add_version(&mut self, envelope: &[u8]) {
        if let Some(count) = self.count_of(envelope) {
            count.versions += 1;
        }
    }

    pub(crate) fn add_upload(&mut self, envelope: &[u8]) {
        if let Some(count) = self.count_of(envelope) {
            count.uploads += 1;
        }
    }

    /// Adds a version or upload that could be under any key.
    pub(crate) fn add_unreadable(&mut self) {
        self.0.unreadable += 1;
    }

    pub(crate) fn finish(self) -> ObjectCounts {
        self.0
    }

    fn count_of(&mut self, envelope: &[u8]) -> Option<&mut KeyCount> {
        let Ok(envelope) = Envelope::decode(envelope) else {
            self.add_unreadable();
            return None;
        };
        match envelope.wrapped {
            Wrapped::Kms { key, .. } => self.0.keys.get_mut(&key),
            Wrapped::Owned { .. } | Wrapped::Customer { .. } => None,
        }
    }
}

/// Counts the uploads and versions of a bucket. Fails unless it has read all of them.
pub(crate) async fn count(
    store: &dyn Store,
    bucket: &Bucket,
    key_arns: Vec<String>,
) -> Result<ObjectCounts, StoreError> {
    store.find_bucket(bucket).await?;
    let mut tally = Tally::new(key_arns);
    // Uploads come first, so that one that is completed meanwhile is found as an object.
    let mut options = ListOptions {
        bucket: bucket.name.clone(),
        max: PAGE_ENTRIES_MAX,
        ..ListOptions::default()
    };
    let mut upload_after = String::new();
    loop {
        let page = store.list_uploads(options.clone(), upload_after).await?;
        for entry in page.entries {
            if let Entry::Item(upload) = entry {
                tally.add_upload(&upload.attributes.envelope);
            }
        }
        let Some(next) = page.next else {
            break;
        };
        options.after = next;
        upload_after = page.next_id.unwrap_or_default();
    }
    store.count_versions(bucket, &mut tally).await?;
    Ok(tally.finish())
}
