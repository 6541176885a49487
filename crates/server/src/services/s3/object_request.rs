//! An authenticated object request, with all inputs to its authorization.

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_aws::s3::admission::{Admit, Details, INHERITED_HEADERS};
use strongroom_aws::s3::{Request, Source as CopySource};

use super::authentication::Authentication;
use crate::call::Source;
use crate::identity::Caller;
use crate::kms::Kms;
use crate::storage::buckets::Bucket;

/// A request that the gateway wants to execute.
pub(super) struct ObjectRequest<'r> {
    pub kms: &'r Kms,
    pub admission: &'r Admit<'r>,
    pub parsed: &'r Request,
    pub auth: &'r Authentication,
    /// The signer, or the anonymous caller.
    pub caller: Caller,
    pub source: Source,
    pub bucket: &'r Bucket,
    /// The ARN of the object, or of the bucket if the request names no object.
    pub arn: String,
    /// The bucket of a copy's source; `None` also if it does not exist.
    pub source_bucket: Option<Arc<Bucket>>,
}

impl ObjectRequest<'_> {
    /// Returns the source of a copy and its bucket.
    pub(super) fn copy_source(&self) -> Option<(&Bucket, &CopySource)> {
        self.source_bucket
            .as_deref()
            .zip(self.parsed.input.source.as_ref())
    }

    /// Returns the tags of the object that is read: for a copy, those of the source.
    pub(super) fn existing_tags(&self) -> &[(String, String)] {
        self.admission
            .object
            .as_ref()
            .map_or(&[], |found| &found.tags)
    }

    /// Returns the tags that the request gives to its object.
    pub(super) fn new_tags(&self) -> &[(String, String)] {
        match &self.admission.details {
            Details::Tags(tags) => tags,
            Details::Upload { state, .. } => &state.tags,
            Details::None | Details::Deletions { .. } | Details::KeyChange { .. } => {
                self.parsed.input.tagging.resolve(self.existing_tags())
            }
        }
    }

    /// Returns a header as policies see it: parts inherit the settings of their upload.
    pub(super) fn policy_header(&self, name: &str) -> Option<Cow<'_, str>> {
        if let Details::Upload { headers, .. } = &self.admission.details
            && INHERITED_HEADERS.contains(&name)
            && let Some((_, value)) = headers.iter().find(|(known, _)| known == name)
        {
            return Some(value.into());
        }
        self.parsed.header_text(name)
    }
}
