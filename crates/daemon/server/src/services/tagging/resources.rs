//! GetResources. Keys come first, by id, and then secrets and parameters, by name.

use strongroom_aws::tagging::{
    self as wire, ComplianceDetails, ComplianceStatus, GetResourcesInput, GetResourcesOutput,
    ResourceARNListForGet, ResourceTagMapping, ResourceTagMappingList, Tag, TagKeyList, TagList,
};
use strongroom_aws::text::tagging as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;

use super::index::{Kind, TagFilter, Tagged};
use super::{List, invalid};

const PAGE_SIZE_MAX: usize = 100;

/// Resource Groups Tagging API, GetResources.
pub(super) struct GetResources;

impl Operation for GetResources {
    type Input = GetResourcesInput;
    type Output = GetResourcesOutput;

    fn targets(_: &GetResourcesInput) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetResourcesOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let has_details = input.include_compliance_details.is_some_and(|flag| flag.0);
        let excludes_compliant = input.exclude_compliant_resources.is_some_and(|flag| flag.0);
        if excludes_compliant && !has_details {
            return Err(invalid(text::EXCLUDE_NEEDS_DETAILS));
        }
        let list = List::of(call, &(&input.tag_filters, &input.resource_type_filters));
        let (mut found, mut last) = match &input.resource_arn_list {
            Some(arns) => (by_arn(call, input, arns).await?, None),
            None => by_filters(call, input, &list).await?,
        };
        if excludes_compliant {
            (found, last) = (Vec::new(), None);
        }
        let mappings = found.into_iter().map(|resource| ResourceTagMapping {
            compliance_details: has_details.then(compliant),
            ..mapping(resource)
        });
        Ok(GetResourcesOutput {
            pagination_token: list.token(last.as_deref()),
            resource_tag_mapping_list: Some(ResourceTagMappingList(mappings.collect())),
        })
    }
}

async fn by_arn(
    call: &Call<'_>,
    input: &GetResourcesInput,
    arns: &ResourceARNListForGet,
) -> Result<Vec<Tagged>, Failure> {
    if input
        .tag_filters
        .as_ref()
        .is_some_and(|filters| !filters.0.is_empty())
        || input
            .resource_type_filters
            .as_ref()
            .is_some_and(|types| !types.0.is_empty())
        || input
            .pagination_token
            .as_ref()
            .is_some_and(|token| !token.as_str().is_empty())
        || input.resources_per_page.is_some()
        || input.tags_per_page.is_some()
    {
        return Err(invalid(text::ARNS_WITH_OTHERS));
    }
    let mut found: Vec<Tagged> = Vec::new();
    for arn in arns.0.iter().map(|arn| arn.as_str()) {
        let Some((kind, id)) = Kind::of_arn(arn) else {
            continue;
        };
        let resource = kind.index(call).await?.get(&id).cloned();
        let is_new = found.iter().all(|known| known.arn != arn);
        found.extend(resource.filter(|resource| is_new && resource.arn == arn));
    }
    Ok(found)
}

/// Returns one page, and the position of its last resource if more follow.
async fn by_filters(
    call: &Call<'_>,
    input: &GetResourcesInput,
    list: &List,
) -> Result<(Vec<Tagged>, Option<String>), Failure> {
    let filters = input.tag_filters.iter().flat_map(|filters| &filters.0);
    let filters: Vec<_> = filters.map(filter).collect::<Result<_, _>>()?;
    let types = input
        .resource_type_filters
        .iter()
        .flat_map(|types| &types.0);
    let types: Option<Vec<_>> = types.map(|name| Kind::named(name.as_str())).collect();
    let types = types.ok_or_else(|| invalid(text::UNSUPPORTED_TYPE))?;
    let (resources_max, tags_max) = page_size(input)?;
    let after = list
        .position(input.pagination_token.as_ref())?
        .unwrap_or_default();
    let (first, after) = Kind::of_arn(&after).unwrap_or((Kind::Key, String::new()));
    aside().await;
    let mut found = Vec::new();
    for kind in Kind::ALL {
        let is_included = kind >= first && (types.is_empty() || types.contains(&kind));
        if is_included && found.len() <= resources_max {
            let after = if kind == first { after.as_str() } else { "" };
            let index = kind.index(call).await?;
            found.extend(index.find(&filters, after, resources_max + 1).await);
        }
    }
    let mut tags = 0;
    let fitting = found.iter().take(resources_max).take_while(|resource| {
        tags += resource.tags.len();
        tags <= tags_max
    });
    let count = fitting.count();
    let has_more = found.len() > count;
    found.truncate(count);
    let last = found
        .last()
        .filter(|_| has_more)
        .map(|last| last.arn.clone());
    Ok((found, last))
}

/// Returns the maximum numbers of resources and of tags in a page.
fn page_size(input: &GetResourcesInput) -> Result<(usize, usize), Failure> {
    let size = |number: i32| usize::try_from(number).unwrap_or(0);
    let resources = input
        .resources_per_page
        .map_or(PAGE_SIZE_MAX, |it| size(it.0));
    let tags = input.tags_per_page.map(|it| size(it.0));
    match (resources, tags) {
        (1..=PAGE_SIZE_MAX, None | Some(100..=500)) => Ok((resources, tags.unwrap_or(usize::MAX))),
        _ => Err(invalid(text::PAGE_SIZE)),
    }
}

fn filter(filter: &wire::TagFilter) -> Result<TagFilter<'_>, Failure> {
    let key = filter
        .key
        .as_ref()
        .ok_or_else(|| invalid(text::FILTER_WITHOUT_KEY))?;
    let values = filter.values.iter().flat_map(|values| &values.0);
    Ok(TagFilter {
        key: key.as_str(),
        values: values.map(|value| value.as_str()).collect(),
    })
}

fn mapping(resource: Tagged) -> ResourceTagMapping {
    let tags = resource.tags.into_iter().map(|tag| Tag {
        key: tag.key.into(),
        value: tag.value.into(),
    });
    ResourceTagMapping {
        resource_arn: Some(resource.arn.into()),
        tags: Some(TagList(tags.collect())),
        compliance_details: None,
    }
}

fn compliant() -> ComplianceDetails {
    ComplianceDetails {
        noncompliant_keys: Some(TagKeyList::default()),
        keys_with_noncompliant_values: Some(TagKeyList::default()),
        missing_tag_keys: Some(TagKeyList::default()),
        compliance_status: Some(ComplianceStatus(true)),
    }
}
