//! Validates advanced event selectors and converts them between their API and stored forms
//! (CloudTrail API, AdvancedFieldSelector).

use strongroom_audit::cloudtrail::S3_OBJECT;
use strongroom_aws::cloudtrail::{
    AdvancedEventSelector, AdvancedEventSelectors, AdvancedFieldSelector, AdvancedFieldSelectors,
    Operator,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::text::cloudtrail as text;

use super::inputs::invalid_selectors;
use crate::records::{
    AdvancedSelectorRecord, EventField, FieldSelectorRecord, PatternsRecord, TrailRecord,
};

/// Maximum number of values in all advanced selectors of a trail.
pub(super) const VALUES_MAX: usize = 500;

/// Errors: InvalidEventSelectorsException.
pub(super) fn parse(
    selectors: &[AdvancedEventSelector],
) -> Result<Vec<AdvancedSelectorRecord>, Refusal> {
    let parsed: Vec<_> = selectors
        .iter()
        .map(parse_selector)
        .collect::<Result<_, _>>()?;
    let fields = parsed.iter().flat_map(|selector| &selector.fields);
    if fields.map(value_count).sum::<usize>() > VALUES_MAX {
        return Err(invalid_selectors(text::too_many_selector_values(
            VALUES_MAX,
        )));
    }
    Ok(parsed)
}

/// Returns the advanced selectors of `trail` as they were submitted.
pub(super) fn to_api(trail: &TrailRecord) -> Option<AdvancedEventSelectors> {
    let selectors = trail.advanced_selectors.as_ref()?.iter();
    let selectors = selectors.map(|selector| AdvancedEventSelector {
        name: selector.name.as_deref().map(Into::into),
        field_selectors: AdvancedFieldSelectors(selector.fields.iter().map(field_to_api).collect()),
    });
    Some(AdvancedEventSelectors(selectors.collect()))
}

fn parse_selector(selector: &AdvancedEventSelector) -> Result<AdvancedSelectorRecord, Refusal> {
    let fields = selector.field_selectors.0.iter().map(parse_field);
    let parsed = AdvancedSelectorRecord {
        name: selector.name.as_ref().map(|name| name.as_str().to_owned()),
        fields: fields.collect::<Result<_, _>>()?,
    };
    let is_for_data = parsed.is_for_data();
    for field in EventField::ALL {
        let count = parsed
            .fields
            .iter()
            .filter(|one| one.field == field)
            .count();
        let requirement = match field {
            EventField::Category if count != 1 => "must appear exactly once",
            EventField::ResourceType if is_for_data && count != 1 => {
                "must appear exactly once for data events"
            }
            EventField::ResourceType | EventField::ResourceArn if !is_for_data && count > 0 => {
                "applies only to data events"
            }
            _ => continue,
        };
        return Err(invalid_field(field, requirement));
    }
    Ok(parsed)
}

fn parse_field(selector: &AdvancedFieldSelector) -> Result<FieldSelectorRecord, Refusal> {
    let name = selector.field.as_str();
    let Some(field) = EventField::ALL.into_iter().find(|one| one.name() == name) else {
        let known = EventField::ALL.map(EventField::name);
        return Err(invalid_selectors(text::unknown_selector_field(
            name, &known,
        )));
    };
    let values = |operator: &Option<Operator>| {
        let values = operator.iter().flat_map(|list| &list.0);
        values.map(|value| value.as_str().to_owned()).collect()
    };
    let parsed = FieldSelectorRecord {
        field,
        select: PatternsRecord {
            exact: values(&selector.equals),
            prefixes: values(&selector.starts_with),
            suffixes: values(&selector.ends_with),
        },
        deselect: PatternsRecord {
            exact: values(&selector.not_equals),
            prefixes: values(&selector.not_starts_with),
            suffixes: values(&selector.not_ends_with),
        },
    };
    check_values(&parsed)?;
    Ok(parsed)
}

fn check_values(selector: &FieldSelectorRecord) -> Result<(), Refusal> {
    let (field, count) = (selector.field, value_count(selector));
    let PatternsRecord {
        exact,
        prefixes,
        suffixes,
    } = &selector.select;
    let equals_only = |allowed: &[&str]| {
        exact.len() == count && exact.iter().all(|value| allowed.contains(&value.as_str()))
    };
    let has_wildcard = exact
        .iter()
        .chain(prefixes)
        .chain(suffixes)
        .any(|value| value.starts_with('*') || value.ends_with('*'));
    let requirement = match field {
        _ if count == 0 => "needs an operator such as Equals",
        _ if has_wildcard => "does not support wildcards; use StartsWith or EndsWith",
        EventField::Category if !equals_only(&["Management"]) && !equals_only(&["Data"]) => {
            "must equal either Management or Data"
        }
        EventField::ResourceType if !equals_only(&[S3_OBJECT]) => "must equal AWS::S3::Object",
        EventField::ReadOnly if !equals_only(&["true", "false"]) => "must equal true or false",
        _ => return Ok(()),
    };
    Err(invalid_field(field, requirement))
}

fn value_count(selector: &FieldSelectorRecord) -> usize {
    selector.select.count() + selector.deselect.count()
}

fn invalid_field(field: EventField, requirement: &str) -> Refusal {
    invalid_selectors(text::invalid_selector_field(field.name(), requirement))
}

fn field_to_api(selector: &FieldSelectorRecord) -> AdvancedFieldSelector {
    let operator = |values: &[String]| {
        let list = values.iter().map(|value| value.as_str().into());
        (!values.is_empty()).then(|| Operator(list.collect()))
    };
    AdvancedFieldSelector {
        field: selector.field.name().into(),
        equals: operator(&selector.select.exact),
        starts_with: operator(&selector.select.prefixes),
        ends_with: operator(&selector.select.suffixes),
        not_equals: operator(&selector.deselect.exact),
        not_starts_with: operator(&selector.deselect.prefixes),
        not_ends_with: operator(&selector.deselect.suffixes),
    }
}
