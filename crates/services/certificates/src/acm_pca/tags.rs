//! The tags of CAs, and the rules that the tags of ACME resources share with them.

use strongroom_aws::acm_pca::CertificateAuthorityStatus::{
    Active, Disabled, Expired, PendingCertificate,
};
use strongroom_aws::acm_pca::{
    Arn, ListTagsRequest, ListTagsResponse, Tag, TagCertificateAuthorityRequest, TagList,
    UntagCertificateAuthorityRequest,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::tags::{self, KeyCase};

use super::authorities::invalid_token;
use super::authority::{self, Authority};
use crate::acm_pca::queries::CertificateWrites;

/// The maximum number of tags on a resource.
pub(crate) const TAGS_MAX: usize = 50;
/// The tag that names the key which a new CA adopts.
pub(super) const KEY_TAG: &str = "strongroom:key";

const RESERVED_PREFIXES: [&str; 2] = ["aws:", "strongroom:"];

/// Checks the tags of a request. The only reserved key that it may have is `allowed`.
pub(crate) fn check_new(tags: &[TagRecord], allowed: &str) -> Result<(), String> {
    for (index, tag) in tags.iter().enumerate() {
        if tag.key != allowed {
            check_key(&tag.key)?;
        }
        if tags.iter().take(index).any(|other| other.key == tag.key) {
            return Err(format!("The tag {} occurs twice.", tag.key));
        }
    }
    Ok(())
}

/// Rejects a reserved tag key.
pub(crate) fn check_key(key: &str) -> Result<(), String> {
    let lowercase = key.to_ascii_lowercase();
    match RESERVED_PREFIXES
        .iter()
        .find(|prefix| lowercase.starts_with(**prefix))
    {
        Some(prefix) => Err(format!(
            "This request cannot set or remove the tag {key}: the prefix {prefix} is reserved."
        )),
        None => Ok(()),
    }
}

/// Adds `new` to `tags`. An existing key gets the new value.
pub(crate) fn merge(tags: &mut Vec<TagRecord>, new: Vec<TagRecord>) -> Result<(), String> {
    tags::merge(tags, new, KeyCase::Sensitive, TAGS_MAX)
        .map_err(|_| format!("A resource can have at most {TAGS_MAX} tags."))
}

pub(super) fn records(tags: Option<&TagList>) -> Vec<TagRecord> {
    pairs(tags).map(TagRecord::from).collect()
}

/// Fills in aws:RequestTag and aws:TagKeys.
pub(super) fn condition_keys<'i>(tags: Option<&'i TagList>, keys: &mut Keys<'i>) {
    keys.request_tag_texts(pairs(tags));
}

/// AWS Private CA API, TagCertificateAuthority.
pub(super) struct TagCertificateAuthority;

impl Operation for TagCertificateAuthority {
    type Input = TagCertificateAuthorityRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        check_new(&records(Some(&input.tags)), "").map_err(invalid_tag)
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        condition_keys(Some(&input.tags), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut authority = find(request.call(), &input.certificate_authority_arn)?;
        merge(&mut authority.record.tags, records(Some(&input.tags)))
            .map_err(|message| refuse_with(CertificateException::TooManyTags, message))?;
        request
            .commit(Changes::default().update(&authority))
            .await?;
        Ok(NoOutput)
    }
}

/// AWS Private CA API, UntagCertificateAuthority. A tag with a value is removed only if it has it.
pub(super) struct UntagCertificateAuthority;

impl Operation for UntagCertificateAuthority {
    type Input = UntagCertificateAuthorityRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        let mut tags = pairs(Some(&input.tags));
        tags.try_for_each(|(key, _)| check_key(key))
            .map_err(invalid_tag)
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let tags = pairs(Some(&input.tags));
        keys.many("aws:tagkeys", tags.map(|(key, _)| key.into()).collect());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut authority = find(request.call(), &input.certificate_authority_arn)?;
        for Tag { key, value } in &input.tags.0 {
            authority.record.tags.retain(|tag| {
                tag.key != key.as_str() || value.as_ref().is_some_and(|it| it.as_str() != tag.value)
            });
        }
        request
            .commit(Changes::default().update(&authority))
            .await?;
        Ok(NoOutput)
    }
}

/// AWS Private CA API, ListTags.
pub(super) struct ListTags;

impl Operation for ListTags {
    type Input = ListTagsRequest;
    type Output = ListTagsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListTagsResponse, Failure> {
        let (input, arn) = (request.input(), &request.input().certificate_authority_arn);
        let mut tags = find(request.call(), arn)?.record.tags;
        tags.sort_by(|first, second| first.key.cmp(&second.key));
        if let Some(token) = &input.next_token {
            let last = page_tokens::position(arn.as_str(), token.as_str());
            let last = last.ok_or_else(invalid_token)?;
            tags.retain(|tag| tag.key > last);
        }
        let limit = input.max_results.and_then(|it| usize::try_from(it.0).ok());
        let last = page_tokens::truncate(&mut tags, limit.unwrap_or(TAGS_MAX));
        let tag = |tag: &TagRecord| Tag {
            key: tag.key.as_str().into(),
            value: Some(tag.value.as_str().into()),
        };
        Ok(ListTagsResponse {
            next_token: last.map(|tag| page_tokens::issue(arn.as_str(), &tag.key).into()),
            tags: Some(TagList(tags.iter().map(tag).collect())),
        })
    }
}

fn find(call: &Call<'_>, arn: &Arn) -> Result<Authority, Failure> {
    let authority = authority::find(call, arn.as_str())?;
    (authority.record)
        .require_status(call.core, &[PendingCertificate, Active, Disabled, Expired])?;
    call.note_resource(authority.record.arn());
    Ok(authority)
}

fn pairs(tags: Option<&TagList>) -> impl Iterator<Item = (&str, &str)> {
    let tags = tags.into_iter().flat_map(|tags| &tags.0);
    tags.map(|tag| {
        (
            tag.key.as_str(),
            tag.value.as_ref().map_or("", |it| it.as_str()),
        )
    })
}

fn invalid_tag(message: String) -> Refusal {
    Refusal::new(CertificateException::InvalidTag, message)
}
