//! An authenticated object request, with all inputs to its authorization.

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_aws::s3::admission::{Admit, Details, INHERITED_HEADERS};
use strongroom_aws::s3::{Request, Source as CopySource};
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::call::Source;
use strongroom_core::identity::Caller;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::unsealed::Core;

use super::authentication::Authentication;
use super::object_encryption::effective_key;

/// A request that the gateway wants to execute.
pub(super) struct ObjectRequest<'r> {
    pub core: &'r Core,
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
    /// The KMS key that encrypts the object. It is resolved only once, so that authorization and
    /// encryption agree even if an alias changes in between.
    pub kms_key: Option<String>,
}

impl ObjectRequest<'_> {
    /// Fills in `kms_key`.
    pub(super) fn with_kms_key(mut self) -> Self {
        let name = match &self.admission.details {
            Details::KeyChange { to, .. } => Some(Cow::from(&to.id)),
            _ if self.parsed.route.operation.starts_object() => {
                effective_key(self.parsed, self.bucket).map(Cow::from)
            }
            _ => self.policy_header("x-amz-server-side-encryption-aws-kms-key-id"),
        };
        self.kms_key = name.map(|name| self.resolve_key(&name));
        self
    }

    /// Returns the ARN of the key that `name` refers to, or `name` itself if there is no such key.
    pub(super) fn resolve_key(&self, name: &str) -> String {
        let region = &self.bucket.record.region;
        let reference = Reference::parse(name, Naming::KeyOrAlias, &self.caller, region).ok();
        let key = reference.and_then(|it| resolve::key(&self.core.records, &it).ok());
        key.map_or_else(|| name.to_owned(), |key| key.arn.clone())
    }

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
