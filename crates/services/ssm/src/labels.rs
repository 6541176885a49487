//! Labels, each of which names one version of its parameter.

use std::collections::BTreeSet;

use strongroom_aws::ssm::SsmException::ParameterVersionLabelLimitExceeded;
use strongroom_aws::ssm::{
    LabelParameterVersionRequest, LabelParameterVersionResult, PSParameterVersion,
    ParameterLabelList, UnlabelParameterVersionRequest, UnlabelParameterVersionResult,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::failure::{Failure, refuse_with};

use crate::authorization::{self, not_found};
use crate::name::{is_reserved, is_word};
use crate::queries;
use crate::reading::version_not_found;
use crate::records::ParameterRecord;

/// The most labels of one version.
pub(crate) const LABELS_MAX: usize = 10;

pub(crate) struct LabelParameterVersion;

impl Operation for LabelParameterVersion {
    type Input = LabelParameterVersionRequest;
    type Output = LabelParameterVersionResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::named(input.name.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let (_guard, request, old) = authorization::lock(request, input.name.as_str()).await?;
        let old = old.ok_or_else(|| not_found(input.name.as_str()))?;
        let number = existing(&old.record, input.parameter_version)?;
        let (valid, invalid) = partition(&input.labels, is_valid);
        let mut new = old.record.clone();
        new.labels.extend(
            valid
                .0
                .into_iter()
                .map(|label| (label.into_string(), number)),
        );
        if new.labels_of(number).count() > LABELS_MAX {
            let message = format!("A version can have {LABELS_MAX} labels. Remove others first.");
            return Err(refuse_with(ParameterVersionLabelLimitExceeded, message));
        }
        let output = LabelParameterVersionResult {
            invalid_labels: Some(invalid),
            parameter_version: Some(PSParameterVersion(number)),
        };
        call.note_response(recorded::output(&output));
        request
            .commit(queries::update(&call.core.records, &old, &new)?)
            .await?;
        Ok(output)
    }
}

pub(crate) struct UnlabelParameterVersion;

impl Operation for UnlabelParameterVersion {
    type Input = UnlabelParameterVersionRequest;
    type Output = UnlabelParameterVersionResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::named(input.name.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let (_guard, request, old) = authorization::lock(request, input.name.as_str()).await?;
        let old = old.ok_or_else(|| not_found(input.name.as_str()))?;
        let number = existing(&old.record, Some(input.parameter_version))?;
        let mut new = old.record.clone();
        let (removed, invalid) = partition(&input.labels, |label| {
            new.labels.get(label) == Some(&number)
        });
        for label in &removed.0 {
            new.labels.remove(label.as_str());
        }
        let output = UnlabelParameterVersionResult {
            removed_labels: Some(removed),
            invalid_labels: Some(invalid),
        };
        call.note_response(recorded::output(&output));
        request
            .commit(queries::update(&call.core.records, &old, &new)?)
            .await?;
        Ok(output)
    }
}

/// Returns the number of `version`, or of the latest one.
fn existing(
    parameter: &ParameterRecord,
    version: Option<PSParameterVersion>,
) -> Result<i64, Failure> {
    let number = version.map_or(parameter.latest.number, |version| version.0);
    match parameter.numbers().contains(&number) {
        true => Ok(number),
        false => Err(version_not_found(&number.to_string())),
    }
}

/// Returns the distinct labels that pass `test`, and the others.
fn partition(
    labels: &ParameterLabelList,
    test: impl Fn(&str) -> bool,
) -> (ParameterLabelList, ParameterLabelList) {
    let mut seen = BTreeSet::new();
    let distinct = labels.0.iter().filter(|label| seen.insert(*label)).cloned();
    let (passed, others) = distinct.partition(|label| test(label.as_str()));
    (ParameterLabelList(passed), ParameterLabelList(others))
}

fn is_valid(label: &str) -> bool {
    is_word(label)
        && !is_reserved(label)
        && !label.starts_with(|first: char| first.is_ascii_digit())
}
