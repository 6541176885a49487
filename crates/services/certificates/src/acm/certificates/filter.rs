//! The filters of ListCertificates and SearchCertificates.

use strongroom_aws::acm::{
    AcmCertificateMetadataFilter, CertificateFilter, CertificateFilterStatement,
    ComparisonOperator, ExtendedKeyUsageName, FilterString, KeyAlgorithm, KeyUsageName,
    ListCertificatesRequest, TStamp, TimestampRange, X509AttributeFilter,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::json::{self, Json};
use strongroom_aws::shape::{self, Shape};

use super::entry::Entry;
use crate::acm::invalid;

/// The maximum number of statements in a search, at all depths together.
pub(crate) const STATEMENTS_MAX: usize = 250;

/// Returns whether ListCertificates shows `entry`. An empty list filters nothing.
pub(super) fn is_listed(input: &ListCertificatesRequest, entry: &Entry) -> bool {
    let (details, metadata) = (&entry.details, &entry.metadata);
    let includes = input.includes.clone().unwrap_or_default();
    let key_types = includes.key_types.unwrap_or_default().0;
    // ACM API, Filters: by default, only RSA_2048 certificates that have a domain.
    let has_key_type = match key_types.is_empty() {
        true => details.key_algorithm == KeyAlgorithm::Rsa2048 && entry.domain_name().is_some(),
        false => key_types.contains(&details.key_algorithm),
    };
    let statuses = input.certificate_statuses.clone().unwrap_or_default().0;
    let origins = input
        .certificate_key_pair_origins
        .clone()
        .unwrap_or_default()
        .0;
    let usages = includes.key_usage.unwrap_or_default().0;
    let extended = includes.extended_key_usage.unwrap_or_default().0;
    has_key_type
        && any_of(statuses, |status| Some(status) == metadata.status)
        && any_of(origins, |origin| {
            Some(origin) == metadata.certificate_key_pair_origin
        })
        && any_of(usages, |usage| has_usage(entry, usage))
        && any_of(extended, |usage| has_extended_usage(entry, usage))
        && agrees(includes.export_option, metadata.export_option)
        && agrees(includes.managed_by, metadata.managed_by)
        && input.root_hierarchy_types.is_none()
}

/// Checks the size of `root`, and that each of its unions has one member.
pub(super) fn check(root: &CertificateFilterStatement) -> Result<(), Refusal> {
    let mut pending = vec![root];
    for _ in 0..STATEMENTS_MAX {
        let Some(statement) = pending.pop() else {
            break;
        };
        match (
            &statement.and,
            &statement.or,
            &statement.not,
            &statement.filter,
        ) {
            (Some(list), None, None, None) | (None, Some(list), None, None) => {
                pending.extend(list.0.iter().map(|nested| &*nested.0));
            }
            (None, None, Some(nested), None) => pending.push(&nested.0),
            (None, None, None, Some(filter)) => check_filter(filter)?,
            _ => {
                return Err(invalid(
                    "A statement must have exactly one of And, Or, Not and Filter.",
                ));
            }
        }
    }
    match pending.is_empty() {
        true => Ok(()),
        false => Err(invalid(format!(
            "A search can have at most {STATEMENTS_MAX} statements."
        ))),
    }
}

/// Evaluates a statement that has passed [`check`]. The absent members of a union hold.
pub(super) fn holds(statement: &CertificateFilterStatement, entry: &Entry) -> bool {
    let CertificateFilterStatement {
        and,
        or,
        not,
        filter,
    } = statement;
    and.iter()
        .all(|list| list.0.iter().all(|it| holds(&it.0, entry)))
        && or
            .iter()
            .all(|list| list.0.iter().any(|it| holds(&it.0, entry)))
        && not.iter().all(|it| !holds(&it.0, entry))
        && filter.iter().all(|it| filter_holds(it, entry))
}

fn check_filter(filter: &CertificateFilter) -> Result<(), Refusal> {
    let attribute = filter.x509_attribute_filter.as_ref();
    check_union(Some(filter))?;
    check_union(filter.acm_certificate_metadata_filter.as_ref())?;
    check_union(attribute)?;
    check_union(attribute.and_then(|it| it.subject.as_ref()))?;
    check_union(attribute.and_then(|it| it.subject_alternative_name.as_ref()))
}

fn check_union<S: Shape>(value: Option<&S>) -> Result<(), Refusal> {
    let Some(encoded) = value.map(shape::encode) else {
        return Ok(());
    };
    let has_one = matches!(json::parse(&encoded), Ok(Json::Object(members)) if members.len() == 1);
    match has_one {
        true => Ok(()),
        false => Err(invalid(format!(
            "Each {} must have exactly one member.",
            S::MODEL.name
        ))),
    }
}

fn filter_holds(filter: &CertificateFilter, entry: &Entry) -> bool {
    filter
        .certificate_arn
        .iter()
        .all(|arn| arn.as_str() == entry.arn)
        && filter
            .x509_attribute_filter
            .iter()
            .all(|it| has_attribute(it, entry))
        && filter
            .acm_certificate_metadata_filter
            .iter()
            .all(|it| has_metadata(it, entry))
}

fn has_attribute(filter: &X509AttributeFilter, entry: &Entry) -> bool {
    let details = &entry.details;
    let common_name = filter
        .subject
        .as_ref()
        .and_then(|it| it.common_name.as_ref());
    let host = filter
        .subject_alternative_name
        .as_ref()
        .and_then(|it| it.dns_name.as_ref());
    common_name.is_none_or(|it| {
        details
            .common_name()
            .is_some_and(|name| compare(name, it.comparison_operator, &it.value))
    }) && host.is_none_or(|it| {
        details
            .hosts()
            .any(|name| compare(name, it.comparison_operator, &it.value))
    }) && filter
        .extended_key_usage
        .is_none_or(|usage| has_extended_usage(entry, usage))
        && filter.key_usage.is_none_or(|usage| has_usage(entry, usage))
        && agrees(filter.key_algorithm, Some(details.key_algorithm))
        && filter
            .serial_number
            .iter()
            .all(|serial| serial.as_str() == details.serial)
        && filter
            .not_after
            .iter()
            .all(|range| is_within(entry.not_after(), range))
        && filter
            .not_before
            .iter()
            .all(|range| is_within(entry.not_before(), range))
}

fn has_metadata(filter: &AcmCertificateMetadataFilter, entry: &Entry) -> bool {
    let actual = &entry.metadata;
    agrees(filter.status, actual.status)
        && agrees(filter.renewal_status, actual.renewal_status)
        && agrees(filter.kind, actual.kind)
        && agrees(filter.in_use, actual.in_use)
        && agrees(filter.exported, actual.exported)
        && agrees(filter.export_option, actual.export_option)
        && agrees(filter.managed_by, actual.managed_by)
        && agrees(filter.validation_method, actual.validation_method)
        && agrees(
            filter.certificate_key_pair_origin,
            actual.certificate_key_pair_origin,
        )
        && agrees(
            filter.acme_endpoint_arn.as_ref(),
            actual.acme_endpoint_arn.as_ref(),
        )
        && agrees(
            filter.acme_account_id.as_ref(),
            actual.acme_account_id.as_ref(),
        )
        && agrees(filter.root_hierarchy_type, actual.root_hierarchy_type)
}

fn has_usage(entry: &Entry, usage: KeyUsageName) -> bool {
    usage == KeyUsageName::Any || entry.details.key_usages.contains(&usage)
}

fn has_extended_usage(entry: &Entry, usage: ExtendedKeyUsageName) -> bool {
    usage == ExtendedKeyUsageName::Any || entry.extended_key_usages().contains(&usage)
}

/// Names are compared without regard to case, as in DNS.
fn compare(name: &str, operator: ComparisonOperator, value: &FilterString) -> bool {
    let (name, value) = (name.to_lowercase(), value.as_str().to_lowercase());
    match operator {
        ComparisonOperator::Contains => name.contains(&value),
        ComparisonOperator::Equals => name == value,
    }
}

fn is_within(time: TStamp, range: &TimestampRange) -> bool {
    range.start.is_none_or(|start| start <= time) && range.end.is_none_or(|end| time <= end)
}

fn agrees<T: PartialEq>(wanted: Option<T>, actual: Option<T>) -> bool {
    wanted.is_none() || wanted == actual
}

fn any_of<T>(wanted: Vec<T>, is_met: impl FnMut(T) -> bool) -> bool {
    wanted.is_empty() || wanted.into_iter().any(is_met)
}
