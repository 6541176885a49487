//! Reads a range of a stored object, and authenticates it frame by frame.

use std::future::Future;
use std::ops::Range;
use std::pin::Pin;

use bytes::Bytes;
use strongroom_aws::s3::{Code, Error};

use crate::body::ContentSource;
use crate::object::{ContentKey, Corrupt, Index, Layout, Opener, ReadPlan, Step, content_bytes};
use crate::store::{DataReader, StoreError, StoredObject, read_all, read_footer, replaced};

/// A stored object's content key and layout.
pub(crate) struct Opened {
    pub(crate) key: ContentKey,
    pub(crate) layout: Layout,
    /// Present for a multipart object.
    pub(crate) index: Option<Index>,
}

impl Opened {
    /// Determines the layout of `stored`, and checks it against the recorded size.
    pub(crate) async fn read(stored: &StoredObject, key: ContentKey) -> Result<Self, StoreError> {
        let opened = Self::read_layout(stored, key).await?;
        match opened.layout.content_bytes() == stored.size {
            true => Ok(opened),
            false => Err(StoreError::Corrupt("the size of an object")),
        }
    }

    async fn read_layout(stored: &StoredObject, key: ContentKey) -> Result<Self, StoreError> {
        if let Some(content) = content_bytes(stored.stored_size) {
            return Ok(Self {
                key,
                layout: Layout::whole(content),
                index: None,
            });
        }
        let footer = read_footer(&*stored.data, stored.stored_size).await?;
        let start = stored.stored_size.saturating_sub(footer.tail_bytes());
        let tail = read_all(stored.data.read(start..stored.stored_size)).await?;
        let index = Index::open(&key, stored.stored_size, &footer, &tail)?;
        Ok(Self {
            key,
            layout: index.layout(),
            index: Some(index),
        })
    }
}

/// Streams the plaintext of a byte range.
pub(crate) struct ObjectReader {
    reader: Box<dyn DataReader>,
    opener: Opener,
}

impl ObjectReader {
    pub(crate) async fn new(
        stored: &StoredObject,
        opened: &Opened,
        range: Range<u64>,
    ) -> Result<Self, StoreError> {
        let ReadPlan {
            salt,
            stored: bytes,
            mut opener,
        } = opened.layout.open(&opened.key, range);
        if let Some(salt) = salt {
            opener.set_salt(&read_all(stored.data.read(salt)).await?)?;
        }
        let reader = stored.data.read(bytes);
        Ok(Self { reader, opener })
    }

    /// Returns the next plaintext, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, StoreError> {
        loop {
            match self.opener.step()? {
                Step::Content(content) if content.is_empty() => {}
                Step::Content(content) => return Ok(Some(content)),
                Step::Done => return Ok(None),
                Step::NeedMore => match self.reader.next().await? {
                    Some(read) => self.opener.push(read),
                    None => return Err(Corrupt.into()),
                },
            }
        }
    }
}

/// Makes an object usable as the source of a copy.
impl ContentSource for ObjectReader {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + '_>> {
        Box::pin(async {
            let next = ObjectReader::next(self).await;
            next.map_err(|error| {
                if matches!(error, StoreError::Replaced) {
                    return replaced();
                }
                tracing::error!(%error, "the source of a copy could not be read");
                Code::InternalError.into()
            })
        })
    }
}
