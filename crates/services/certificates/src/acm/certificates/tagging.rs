//! The tags of certificates.

use strongroom_aws::acm::{
    AddTagsToCertificateRequest, ListTagsForCertificateRequest, ListTagsForCertificateResponse,
    RemoveTagsFromCertificateRequest, Tag, TagList,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::locks::LockClass;

use super::store;
use crate::acm::tags;
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::tags as rules;

/// Serializes the changes of a certificate's tags, which would otherwise use up their attempts.
const TAGS_LOCK: LockClass = LockClass("acm:certificate-tags");

/// Checks the tags of a request. Errors: InvalidTagException.
pub(super) fn check(list: Option<&TagList>) -> Result<(), Refusal> {
    let checked = rules::check_new(&tags::records(list), "");
    checked.map_err(|message| Refusal::new(CertificateException::InvalidTag, message))
}

/// AWS Certificate Manager API, AddTagsToCertificate.
pub(crate) struct AddTagsToCertificate;

impl Operation for AddTagsToCertificate {
    type Input = AddTagsToCertificateRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        check(Some(&input.tags))
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(Some(&input.tags), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let arn = input.certificate_arn.as_str();
        let (_guard, request) = lock_and_reauthorize(request, TAGS_LOCK, &arn).await?;
        let mut stored = store::find(request.call(), &input.certificate_arn)?;
        rules::merge(&mut stored.record.tags, tags::records(Some(&input.tags)))
            .map_err(|message| refuse_with(CertificateException::TooManyTags, message))?;
        request.commit(Changes::default().update(&stored)).await?;
        Ok(NoOutput)
    }
}

/// AWS Certificate Manager API, RemoveTagsFromCertificate. A tag with a value is removed only if it
/// has it.
pub(crate) struct RemoveTagsFromCertificate;

impl Operation for RemoveTagsFromCertificate {
    type Input = RemoveTagsFromCertificateRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        check(Some(&input.tags))
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(Some(&input.tags), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let arn = input.certificate_arn.as_str();
        let (_guard, request) = lock_and_reauthorize(request, TAGS_LOCK, &arn).await?;
        let mut stored = store::find(request.call(), &input.certificate_arn)?;
        for Tag { key, value } in &input.tags.0 {
            stored.record.tags.retain(|tag| {
                tag.key != key.as_str() || value.as_ref().is_some_and(|it| it.as_str() != tag.value)
            });
        }
        request.commit(Changes::default().update(&stored)).await?;
        Ok(NoOutput)
    }
}

/// AWS Certificate Manager API, ListTagsForCertificate.
pub(crate) struct ListTagsForCertificate;

impl Operation for ListTagsForCertificate {
    type Input = ListTagsForCertificateRequest;
    type Output = ListTagsForCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![store::target(&input.certificate_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let record = store::find(request.call(), &request.input().certificate_arn)?.record;
        let list = record.tags.into_iter().map(|tag| Tag {
            key: tag.key.into(),
            value: Some(tag.value.into()),
        });
        Ok(ListTagsForCertificateResponse {
            tags: Some(TagList(list.collect())),
        })
    }
}
