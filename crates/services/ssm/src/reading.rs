//! Reads parameters by name.

use strongroom_aws::ssm::SsmException::{ParameterNotFound, ParameterVersionNotFound, Validation};
use strongroom_aws::ssm::{
    Boolean, DateTime, GetParameterHistoryRequest, GetParameterHistoryResult, GetParameterRequest,
    GetParameterResult, GetParametersRequest, GetParametersResult, PSParameterValue,
    PSParameterVersion, Parameter, ParameterHistory, ParameterHistoryList, ParameterLabelList,
    ParameterList, ParameterNameList, ParameterPolicyList,
};
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};

use crate::authorization::{self, not_found};
use crate::encryption::Keyring;
use crate::name::{Selection, place};
use crate::paging::List;
use crate::records::{DATA_TYPE, ParameterRecord, Version};
use crate::{queries, references};

const HISTORY_PAGE_SIZE: i32 = 50;

pub(crate) struct GetParameter;

impl Operation for GetParameter {
    type Input = GetParameterRequest;
    type Output = GetParameterResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::selected(input.name.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let selection = Selection::parse(&place(call), input.name.as_str())?;
        let parameter = Reader::new(call, input.with_decryption)
            .get(&selection)
            .await?;
        Ok(GetParameterResult {
            parameter: Some(parameter),
        })
    }
}

pub(crate) struct GetParameters;

impl Operation for GetParameters {
    type Input = GetParametersRequest;
    type Output = GetParametersResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        input
            .names
            .0
            .iter()
            .map(|name| authorization::selected_in_batch(name.as_str()))
            .collect()
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut names = Vec::from_iter(&input.names.0);
        names.sort_unstable();
        names.dedup();
        let selections = names
            .iter()
            .map(|name| Selection::parse(&place(call), name.as_str()).ok())
            .collect::<Vec<_>>();
        let arns = names.iter().zip(&selections).map(|pair| match pair {
            (_, Some(selection)) => selection.name.arn(),
            (name, None) => authorization::arn_of_malformed(call, name.as_str()),
        });
        authorization::note_all(call, arns);
        let reader = Reader::new(call, input.with_decryption);
        let absent = [ParameterNotFound.into(), ParameterVersionNotFound.into()];
        let (mut found, mut invalid) = (Vec::new(), Vec::new());
        for (name, selection) in names.into_iter().zip(&selections) {
            let Some(selection) = selection else {
                invalid.push(name.clone());
                continue;
            };
            match reader.get(selection).await {
                Err(Failure::Refused(refusal)) if absent.contains(&refusal.exception) => {
                    invalid.push(name.clone())
                }
                result => found.push(result?),
            }
        }
        Ok(GetParametersResult {
            parameters: Some(ParameterList(found)),
            invalid_parameters: Some(ParameterNameList(invalid)),
        })
    }
}

pub(crate) struct GetParameterHistory;

impl Operation for GetParameterHistory {
    type Input = GetParameterHistoryRequest;
    type Output = GetParameterHistoryResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::selected(input.name.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let Selection {
            name,
            selector,
            typed,
        } = Selection::parse(&place(call), input.name.as_str())?;
        if selector.is_some() || name.secret_id().is_some() {
            return Err(refuse_with(
                Validation,
                "This operation takes no version, label or reference to a secret.",
            ));
        }
        let found =
            authorization::read(call, &name)?.ok_or_else(|| not_found(input.name.as_str()))?;
        let parameter = &found.record;
        let (list, (oldest, latest)) = (
            List::of(call, &parameter.id),
            parameter.numbers().into_inner(),
        );
        let after = list
            .position::<i64>(input.next_token.as_ref())?
            .clamp(oldest - 1, latest);
        let size = input.max_results.map_or(HISTORY_PAGE_SIZE, |size| size.0);
        let last = latest.min(after + i64::from(size));
        let (reader, mut entries) = (Reader::new(call, input.with_decryption), Vec::new());
        for version in queries::versions(&call.core.records, parameter, after + 1..=last)? {
            let mut entry = reader.history_entry(parameter, &version).await?;
            entry.name = typed.map(Into::into).or(entry.name);
            entries.push(entry);
        }
        Ok(GetParameterHistoryResult {
            parameters: Some(ParameterHistoryList(entries)),
            next_token: (last < latest).then(|| list.token(&last.to_string())),
        })
    }
}

/// Turns versions into responses.
pub(crate) struct Reader<'r> {
    call: &'r Call<'r>,
    decrypts: bool,
}

impl<'r> Reader<'r> {
    pub(crate) fn new(call: &'r Call<'r>, with_decryption: Option<Boolean>) -> Self {
        Self {
            call,
            decrypts: with_decryption.is_some_and(|flag| flag.0),
        }
    }

    pub(crate) async fn entry(
        &self,
        parameter: &ParameterRecord,
        version: &Version,
    ) -> Result<Parameter, Failure> {
        let arn = parameter.name.arn();
        Ok(Parameter {
            value: Some(self.value(&arn, version).await?),
            name: Some(parameter.shown_name().into()),
            kind: Some(version.kind.wire()),
            version: Some(PSParameterVersion(version.number)),
            selector: None,
            source_result: None,
            last_modified_date: Some(DateTime(version.written.into())),
            arn: Some(arn.into()),
            data_type: Some(DATA_TYPE.into()),
        })
    }

    async fn get(&self, selection: &Selection<'_>) -> Result<Parameter, Failure> {
        let Selection {
            name,
            typed,
            selector,
        } = selection;
        let mut entry = match name.secret_id() {
            // Boxed, so that it does not enlarge the future of every read.
            Some(id) if self.decrypts => {
                Box::pin(references::read(self.call, id, *selector)).await?
            }
            Some(_) => {
                return Err(refuse_with(
                    Validation,
                    "A reference to a secret needs WithDecryption.",
                ));
            }
            None => {
                let found = authorization::read(self.call, name)?
                    .ok_or_else(|| not_found(typed.unwrap_or(&name.arn())))?;
                let number = select(&found.record, *selector)?;
                let version = queries::version(&self.call.core.records, &found.record, number)?;
                self.entry(&found.record, &version).await?
            }
        };
        entry.name = typed.map(Into::into).or(entry.name);
        entry.selector = selector.map(|selector| format!(":{selector}").into());
        Ok(entry)
    }

    async fn history_entry(
        &self,
        parameter: &ParameterRecord,
        version: &Version,
    ) -> Result<ParameterHistory, Failure> {
        Ok(ParameterHistory {
            value: Some(self.value(&parameter.name.arn(), version).await?),
            name: Some(parameter.shown_name().into()),
            kind: Some(version.kind.wire()),
            key_id: version.key_id().map(Into::into),
            last_modified_date: Some(DateTime(version.written.into())),
            last_modified_user: Some(version.writer.as_str().into()),
            description: unless_empty(&version.description),
            allowed_pattern: unless_empty(&version.allowed_pattern),
            version: Some(PSParameterVersion(version.number)),
            labels: Some(ParameterLabelList(
                parameter
                    .labels_of(version.number)
                    .map(Into::into)
                    .collect(),
            )),
            tier: Some(version.tier.wire()),
            policies: Some(ParameterPolicyList::default()),
            data_type: Some(DATA_TYPE.into()),
        })
    }

    async fn value(&self, arn: &str, version: &Version) -> Result<PSParameterValue, Failure> {
        let call = self.call;
        Ok(PSParameterValue(match version.key_arn() {
            Some(key_id) if self.decrypts => Keyring { call, arn, key_id }.decrypt(version).await?,
            _ => Secret::new(version.value.clone()),
        }))
    }
}

/// Returns the version with this number or label, or else the latest.
fn select(parameter: &ParameterRecord, selector: Option<&str>) -> Result<i64, Failure> {
    let Some(selector) = selector else {
        return Ok(parameter.latest.number);
    };
    let number = selector
        .parse()
        .ok()
        .filter(|number| parameter.numbers().contains(number));
    number
        .or_else(|| parameter.labels.get(selector).copied())
        .ok_or_else(|| version_not_found(selector))
}

pub(crate) fn version_not_found(selector: &str) -> Failure {
    let message =
        format!("The parameter has no version {selector}. GetParameterHistory lists its versions.");
    refuse_with(ParameterVersionNotFound, message)
}

pub(crate) fn unless_empty<'t, T: From<&'t str>>(text: &'t str) -> Option<T> {
    (!text.is_empty()).then(|| text.into())
}
