//! GetTagKeys and GetTagValues.

use std::collections::BTreeSet;

use strongroom_aws::tagging::{
    GetTagKeysInput, GetTagKeysOutput, GetTagValuesInput, GetTagValuesOutput, PaginationToken,
    TagKeyList, TagValuesOutputList,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;

use super::List;
use super::index::{Kind, TagIndex};

const PAGE_SIZE: usize = 1_000;

/// Resource Groups Tagging API, GetTagKeys.
pub(super) struct GetTagKeys;

impl Operation for GetTagKeys {
    type Input = GetTagKeysInput;
    type Output = GetTagKeysOutput;

    fn targets(_: &GetTagKeysInput) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetTagKeysOutput, Failure> {
        let token = request.input().pagination_token.as_ref();
        let (keys, pagination_token) = page(request.call(), None, token).await?;
        Ok(GetTagKeysOutput {
            pagination_token,
            tag_keys: Some(TagKeyList(keys.into_iter().map(Into::into).collect())),
        })
    }
}

/// Resource Groups Tagging API, GetTagValues.
pub(super) struct GetTagValues;

impl Operation for GetTagValues {
    type Input = GetTagValuesInput;
    type Output = GetTagValuesOutput;

    fn targets(_: &GetTagValuesInput) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetTagValuesOutput, Failure> {
        let input = request.input();
        let (key, token) = (input.key.as_str(), input.pagination_token.as_ref());
        let (values, pagination_token) = page(request.call(), Some(key), token).await?;
        Ok(GetTagValuesOutput {
            pagination_token,
            tag_values: Some(TagValuesOutputList(
                values.into_iter().map(Into::into).collect(),
            )),
        })
    }
}

/// Returns a page of the values of the tag `key`, or of all tag keys.
async fn page(
    call: &Call<'_>,
    key: Option<&str>,
    token: Option<&PaginationToken>,
) -> Result<(Vec<String>, Option<PaginationToken>), Failure> {
    let list = List::of(call, &key);
    let after = list.position(token)?;
    let read = |index: &TagIndex| match key {
        Some(key) => index.values(key, after.as_deref(), PAGE_SIZE + 1),
        None => index.keys(after.as_deref(), PAGE_SIZE + 1),
    };
    let mut all = BTreeSet::new();
    for kind in Kind::ALL {
        all.extend(read(&**kind.index(call).await?));
    }
    let has_more = all.len() > PAGE_SIZE;
    let names: Vec<String> = all.into_iter().take(PAGE_SIZE).collect();
    let token = list.token(names.last().filter(|_| has_more).map(String::as_str));
    Ok((names, token))
}
