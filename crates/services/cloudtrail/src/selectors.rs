//! PutEventSelectors and GetEventSelectors, and the validation of basic event selectors.

use strongroom_audit::cloudtrail::S3_OBJECT;
use strongroom_aws::cloudtrail::{
    AdvancedEventSelector, Boolean, DataResource, DataResourceValues, DataResources, EventSelector,
    EventSelectors, ExcludeManagementEventSources, GetEventSelectorsRequest,
    GetEventSelectorsResponse, PutEventSelectorsRequest, PutEventSelectorsResponse, ReadWriteType,
    Text,
};
use strongroom_aws::error::{CloudTrailException, Refusal};
use strongroom_aws::shape;
use strongroom_aws::text::cloudtrail as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::inputs::{invalid_selectors as invalid, is_bucket};
use super::{advanced_selectors, changeable, found, in_turn};
use crate::name::TrailName;
use crate::queries::TrailWrites;
use crate::records::{ReadWrite, SelectorRecord, TrailRecord};

/// The most event selectors of a trail (CloudTrail User Guide, "Quotas in AWS CloudTrail").
pub(super) const SELECTORS_MAX: usize = 5;
/// Maximum number of ARN prefixes in the basic selectors of a trail (CloudTrail API, DataResource).
pub(super) const DATA_RESOURCES_MAX: usize = 250;
/// Maximum size of a trail's selectors as JSON.
pub(super) const SELECTORS_BYTES_MAX: usize = 192 << 10;
/// CloudTrail API, EventSelector: the sources that can be excluded.
const EXCLUDABLE: [&str; 2] = ["kms.amazonaws.com", "rdsdata.amazonaws.com"];

/// CloudTrail API, PutEventSelectors.
pub(crate) struct PutEventSelectors;

impl Operation for PutEventSelectors {
    type Input = PutEventSelectorsRequest;
    type Output = PutEventSelectorsResponse;

    fn targets(input: &PutEventSelectorsRequest) -> Vec<Target<'_>> {
        super::targets(&input.trail_name)
    }

    fn check(input: &PutEventSelectorsRequest) -> Result<(), Refusal> {
        super::check(&input.trail_name)?;
        if shape::encode(input).len() > SELECTORS_BYTES_MAX {
            return Err(invalid(text::selectors_too_large(SELECTORS_BYTES_MAX)));
        }
        let selectors = selectors(input);
        if let Some(advanced) = advanced(input) {
            return match selectors {
                [] => advanced_selectors::parse(advanced).map(drop),
                _ => Err(Refusal::new(
                    CloudTrailException::InvalidParameterCombination,
                    text::BOTH_KINDS_OF_SELECTORS,
                )),
            };
        }
        if !(1..=SELECTORS_MAX).contains(&selectors.len()) {
            return Err(invalid(text::too_many_selectors(SELECTORS_MAX)));
        }
        let prefixes = selectors.iter().flat_map(data_resources).flat_map(prefixes);
        if prefixes.count() > DATA_RESOURCES_MAX {
            return Err(invalid(text::too_many_selector_values(DATA_RESOURCES_MAX)));
        }
        selectors.iter().try_for_each(check)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<PutEventSelectorsResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let input = request.input();
        let old = changeable(request.call(), &input.trail_name)?;
        let record = TrailRecord {
            selectors: selectors(input).iter().map(record).collect(),
            advanced_selectors: advanced(input).map(advanced_selectors::parse).transpose()?,
            ..old.record
        };
        let changes = Changes::default().put_trail(Expect::At(old.version), &record);
        let answer = PutEventSelectorsResponse {
            trail_arn: Some(TrailName::of(&record).arn().into()),
            event_selectors: shown(&record),
            advanced_event_selectors: advanced_selectors::to_api(&record),
        };
        request.call().note_response(recorded::output(&answer));
        request.commit(changes).await?;
        Ok(answer)
    }
}

/// CloudTrail API, GetEventSelectors.
pub(crate) struct GetEventSelectors;

impl Operation for GetEventSelectors {
    type Input = GetEventSelectorsRequest;
    type Output = GetEventSelectorsResponse;

    fn targets(input: &GetEventSelectorsRequest) -> Vec<Target<'_>> {
        super::targets(&input.trail_name)
    }

    fn check(input: &GetEventSelectorsRequest) -> Result<(), Refusal> {
        super::check(&input.trail_name)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetEventSelectorsResponse, Failure> {
        let trail = found(request.call(), &request.input().trail_name)?.record;
        Ok(GetEventSelectorsResponse {
            trail_arn: Some(TrailName::of(&trail).arn().into()),
            event_selectors: shown(&trail),
            advanced_event_selectors: advanced_selectors::to_api(&trail),
        })
    }
}

/// Whether a trail has selectors other than the one that every trail begins with.
pub(super) fn are_custom(trail: &TrailRecord) -> bool {
    trail.advanced_selectors.is_some()
        || !trail.selectors.is_empty() && trail.selectors != [everything()]
}

fn selectors(input: &PutEventSelectorsRequest) -> &[EventSelector] {
    let selectors = input.event_selectors.as_ref();
    selectors.map_or(&[], |EventSelectors(selectors)| selectors)
}

fn advanced(input: &PutEventSelectorsRequest) -> Option<&[AdvancedEventSelector]> {
    let selectors = input.advanced_event_selectors.as_ref()?.0.as_slice();
    (!selectors.is_empty()).then_some(selectors)
}

fn data_resources(selector: &EventSelector) -> impl Iterator<Item = &DataResource> {
    selector.data_resources.iter().flat_map(|list| &list.0)
}

fn prefixes(resource: &DataResource) -> impl Iterator<Item = &str> {
    let values = resource.values.iter().flat_map(|list| &list.0);
    values.map(Text::as_str)
}

fn excluded(selector: &EventSelector) -> impl Iterator<Item = &str> {
    let sources = selector.exclude_management_event_sources.iter();
    sources
        .flat_map(|sources| &sources.0)
        .map(|source| source.as_str())
}

/// Errors: InvalidEventSelectorsException.
fn check(selector: &EventSelector) -> Result<(), Refusal> {
    data_resources(selector).try_for_each(check_data_resource)?;
    match excluded(selector).find(|source| !EXCLUDABLE.contains(source)) {
        Some(source) => Err(invalid(text::source_cannot_be_excluded(source))),
        None => Ok(()),
    }
}

fn check_data_resource(resource: &DataResource) -> Result<(), Refusal> {
    let kind = resource.r#type.as_ref().map(Text::as_str);
    if kind != Some(S3_OBJECT) || prefixes(resource).next().is_none() {
        return Err(invalid(text::DATA_RESOURCE_TYPE));
    }
    match prefixes(resource).find(|prefix| !is_object_prefix(prefix)) {
        Some(prefix) => Err(invalid(text::invalid_data_resource(prefix))),
        None => Ok(()),
    }
}

/// Prefixes are literal, so one that ends in a wildcard would silently select nothing.
fn is_object_prefix(value: &str) -> bool {
    let parts: Vec<&str> = value.splitn(6, ':').collect();
    value.starts_with("arn:aws")
        && match parts.as_slice() {
            [_, _, "s3"] | [_, _, "s3", "", "", ""] => true,
            [_, _, "s3", "", "", path] => path
                .split_once('/')
                .is_some_and(|(bucket, prefix)| is_bucket(bucket) && !prefix.ends_with('*')),
            _ => false,
        }
}

fn everything() -> SelectorRecord {
    record(&EventSelector::default())
}

fn record(selector: &EventSelector) -> SelectorRecord {
    let mut excluded_sources: Vec<String> = excluded(selector).map(str::to_owned).collect();
    excluded_sources.sort();
    excluded_sources.dedup();
    let resources: Vec<Vec<String>> = data_resources(selector)
        .map(|resource| prefixes(resource).map(str::to_owned).collect())
        .collect();
    SelectorRecord {
        read_write: match selector.read_write_type {
            None | Some(ReadWriteType::All) => ReadWrite::All,
            Some(ReadWriteType::ReadOnly) => ReadWrite::ReadOnly,
            Some(ReadWriteType::WriteOnly) => ReadWrite::WriteOnly,
        },
        includes_management: selector.include_management_events != Some(Boolean(false)),
        excluded_sources,
        data_resources: (!resources.is_empty()).then_some(resources),
    }
}

fn shown(trail: &TrailRecord) -> Option<EventSelectors> {
    if trail.advanced_selectors.is_some() {
        return None;
    }
    Some(EventSelectors(match trail.selectors.as_slice() {
        [] => vec![shown_one(&everything())],
        selectors => selectors.iter().map(shown_one).collect(),
    }))
}

fn shown_one(selector: &SelectorRecord) -> EventSelector {
    let excluded = selector.excluded_sources.iter();
    let excluded = excluded.map(|source| source.as_str().into()).collect();
    let resources = selector.data_resources.iter().flatten().map(|prefixes| {
        let values = prefixes.iter().map(|prefix| prefix.as_str().into());
        DataResource {
            r#type: Some(S3_OBJECT.into()),
            values: Some(DataResourceValues(values.collect())),
        }
    });
    EventSelector {
        read_write_type: Some(match selector.read_write {
            ReadWrite::All => ReadWriteType::All,
            ReadWrite::ReadOnly => ReadWriteType::ReadOnly,
            ReadWrite::WriteOnly => ReadWriteType::WriteOnly,
        }),
        include_management_events: Some(Boolean(selector.includes_management)),
        data_resources: Some(DataResources(resources.collect())),
        exclude_management_event_sources: Some(ExcludeManagementEventSources(excluded)),
    }
}
