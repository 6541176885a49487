//! Deletes parameters with all their versions in one commit. There is no recovery window.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_aws::ssm::{
    DeleteParameterRequest, DeleteParameterResult, DeleteParametersRequest, DeleteParametersResult,
    ParameterNameList,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;

use crate::authorization::{self, not_found};
use crate::name::{ParameterName, place};
use crate::queries::{self, LOCK};

pub(crate) struct DeleteParameter;

impl Operation for DeleteParameter {
    type Input = DeleteParameterRequest;
    type Output = DeleteParameterResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::named(input.name.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let (_guard, request, old) = authorization::lock(request, input.name.as_str()).await?;
        let old = old.ok_or_else(|| not_found(input.name.as_str()))?;
        request
            .commit(queries::delete(
                &call.core.records,
                Changes::default(),
                &old,
            )?)
            .await?;
        Ok(DeleteParameterResult {})
    }
}

pub(crate) struct DeleteParameters;

impl Operation for DeleteParameters {
    type Input = DeleteParametersRequest;
    type Output = DeleteParametersResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        input
            .names
            .0
            .iter()
            .map(|name| authorization::named_in_batch(name.as_str()))
            .collect()
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let (mut deleted, mut invalid) = (Vec::new(), BTreeSet::new());
        // Several spellings can name one parameter, whose lock must be taken only once.
        let mut sorted = BTreeMap::new();
        for typed in &input.names.0 {
            let Ok(name) = ParameterName::parse(&place(call), typed.as_str()) else {
                invalid.insert(typed.clone());
                continue;
            };
            let (_, spellings) = sorted
                .entry(name.path.clone())
                .or_insert((name, BTreeSet::new()));
            spellings.insert(typed.clone());
        }
        authorization::note_all(call, sorted.values().map(|(name, _)| name.arn()));
        let (mut guards, mut changes) = (Vec::new(), Changes::default());
        for (name, spellings) in sorted.into_values() {
            guards.push(call.core.locks.write(LOCK, &name).await);
            match queries::parameter(&call.core.records, &name)? {
                Some(old) => {
                    changes = queries::delete(&call.core.records, changes, &old)?;
                    deleted.extend(spellings);
                }
                None => invalid.extend(spellings),
            }
        }
        let output = DeleteParametersResult {
            deleted_parameters: Some(ParameterNameList(deleted)),
            invalid_parameters: Some(ParameterNameList(Vec::from_iter(invalid))),
        };
        call.note_response(recorded::output(&output));
        // This authorizes the request again, under the locks.
        request.commit(changes).await?;
        Ok(output)
    }
}
