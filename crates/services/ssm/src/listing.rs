//! Lists parameters in the order of their names. A page costs as much as the names that it passes
//! over in its path.

use strongroom_audit::Value;
use strongroom_aws::ssm::SsmException::Validation;
use strongroom_aws::ssm::{
    Boolean, DateTime, DescribeParametersRequest, DescribeParametersResult,
    GetParametersByPathRequest, GetParametersByPathResult, NextToken, PSParameterVersion,
    ParameterList, ParameterMetadata, ParameterMetadataList, ParameterPolicyList,
};
use strongroom_core::access::authorize::{
    Authorized, Keys, Operation, Requester, ResourceRef, Target,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Case, ResourcePolicy};

use crate::authorization;
use crate::filters::Filters;
use crate::hiding::{self, BY_PATH};
use crate::index::{NameIndex, Names};
use crate::name::{self, ParameterName};
use crate::paging::List;
use crate::queries::{self, Found};
use crate::reading::{Reader, unless_empty};
use crate::records::{DATA_TYPE, ParameterRecord, Version};

const DESCRIPTIONS_PER_PAGE: i32 = 50;
const VALUES_PER_PAGE: i32 = 10;

pub(crate) struct DescribeParameters;

impl Operation for DescribeParameters {
    type Input = DescribeParametersRequest;
    type Output = DescribeParametersResult;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        if input.shared.is_some_and(|flag| flag.0) {
            return Err(refuse_with(
                Validation,
                "Shared parameters are not supported. Omit Shared.",
            ));
        }
        let query = Query {
            list: List::of(call, &(&input.filters, &input.parameter_filters)),
            filters: Filters::for_descriptions(call, input)?,
            size: input
                .max_results
                .map_or(DESCRIPTIONS_PER_PAGE, |size| size.0),
            admits: &|_| true,
        };
        let (page, next_token) = query.page(call, input.next_token.as_ref()).await?;
        let entries = page.iter().map(|(found, _)| describe(&found.record));
        Ok(DescribeParametersResult {
            parameters: Some(ParameterMetadataList(entries.collect())),
            next_token,
        })
    }
}

pub(crate) struct GetParametersByPath;

impl Operation for GetParametersByPath {
    type Input = GetParametersByPathRequest;
    type Output = GetParametersByPathResult;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authorization::path(input.path.as_str())]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        path_keys(input, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let requester = Requester::of_call(call)?;
        let evaluate = |resource_ref: &ResourceRef<'_>, test: fn(&Case<'_>) -> bool| {
            let fill = |keys: &mut Keys<'_>| path_keys(input, keys);
            let context = requester.context(BY_PATH, resource_ref, &fill);
            requester.evaluate(
                BY_PATH,
                resource_ref,
                &context,
                ResourcePolicy::None,
                &[],
                test,
            )
        };
        let may_hide = evaluate(&ResourceRef::Own("*", &[]), hiding::is_possible);
        let is_hidden = |parameter: &ParameterRecord| {
            may_hide
                && evaluate(
                    &ResourceRef::Own(&parameter.name.arn(), &parameter.tags),
                    |case| hiding::is_hidden(case).unwrap_or(true),
                )
        };
        let query = Query {
            list: List::of(
                call,
                &(&input.path, is_recursive(input), &input.parameter_filters),
            ),
            filters: Filters::for_path(call, input)?,
            size: input.max_results.map_or(VALUES_PER_PAGE, |size| size.0),
            admits: &|parameter| !is_hidden(parameter),
        };
        let (page, next_token) = query.page(call, input.next_token.as_ref()).await?;
        // INVARIANT: the flag depends on neither the position nor the filters, with which a client
        // could search for the name or the key of a hidden parameter.
        let hidden = Query {
            filters: query.filters.of_names_only(),
            admits: &is_hidden,
            ..query
        };
        let has_omitted = may_hide
            && next_token.is_none()
            && !hidden.find(call, String::new(), 1).await?.is_empty();
        if has_omitted {
            call.note_additional("omittedByDeny", Value::Bool(true));
        }
        authorization::note_all(call, page.iter().map(|(found, _)| found.record.name.arn()));
        let (reader, mut entries) = (Reader::new(call, input.with_decryption), Vec::new());
        for (found, version) in &page {
            entries.push(reader.entry(&found.record, version).await?);
        }
        Ok(GetParametersByPathResult {
            parameters: Some(ParameterList(entries)),
            next_token,
            omitted_by_deny: has_omitted.then_some(Boolean(true)),
        })
    }
}

/// A parameter with its selected version.
type Item = (Found, Version);

struct Query<'q> {
    list: List,
    filters: Filters<'q>,
    size: i32,
    admits: &'q (dyn Fn(&ParameterRecord) -> bool + Sync),
}

impl Query<'_> {
    /// A token holds the last name of its page, and thus reveals no hidden one.
    async fn page(
        &self,
        call: &Call<'_>,
        token: Option<&NextToken>,
    ) -> Result<(Vec<Item>, Option<NextToken>), Failure> {
        let size = usize::try_from(self.size).unwrap_or(1);
        let mut items = self
            .find(call, self.list.position(token)?, size + 1)
            .await?;
        let last = page_tokens::truncate(&mut items, size);
        let next = last.map(|(found, _)| self.list.token(&found.record.name.path));
        Ok((items, next))
    }

    /// The index is not locked while filters run.
    async fn find(
        &self,
        call: &Call<'_>,
        mut after: String,
        limit: usize,
    ) -> Result<Vec<Item>, Failure> {
        let (place, all) = (name::place(call), vec![Names::Prefixed(String::new())]);
        let (sets, mut items) = (self.filters.names.first().unwrap_or(&all), Vec::new());
        loop {
            let names = call.core.records.view::<NameIndex>(&place).await?.find(
                sets,
                &after,
                RECORDS_AT_ONCE,
            );
            for path in names.iter().filter(|path| self.filters.admit_name(path)) {
                items.extend(self.read(call, &ParameterName::at(&place, path))?);
                if items.len() == limit {
                    return Ok(items);
                }
            }
            match names.into_iter().nth(RECORDS_AT_ONCE - 1) {
                Some(last) => after = last,
                None => return Ok(items),
            }
            aside().await;
        }
    }

    fn read(&self, call: &Call<'_>, name: &ParameterName) -> Result<Option<Item>, Failure> {
        let records = &call.core.records;
        if let Some(found) = queries::parameter(records, name)?
            && let Some(number) = self.filters.select(&found.record)
            && let version = queries::version(records, &found.record, number)?
            && self.filters.admit(&found.record, &version)
            && (self.admits)(&found.record)
        {
            return Ok(Some((Found::clone(&found), version.into_owned())));
        }
        Ok(None)
    }
}

fn is_recursive(input: &GetParametersByPathRequest) -> bool {
    input.recursive.is_some_and(|flag| flag.0)
}

fn path_keys(input: &GetParametersByPathRequest, keys: &mut Keys<'_>) {
    keys.truth("ssm:recursive", Some(is_recursive(input)));
}

fn describe(parameter: &ParameterRecord) -> ParameterMetadata {
    let version = &parameter.latest;
    ParameterMetadata {
        name: Some(parameter.shown_name().into()),
        arn: Some(parameter.name.arn().into()),
        kind: Some(version.kind.wire()),
        key_id: version.key_id().map(Into::into),
        last_modified_date: Some(DateTime(version.written.into())),
        last_modified_user: Some(version.writer.as_str().into()),
        description: unless_empty(&version.description),
        allowed_pattern: unless_empty(&version.allowed_pattern),
        version: Some(PSParameterVersion(version.number)),
        tier: Some(version.tier.wire()),
        policies: Some(ParameterPolicyList::default()),
        data_type: Some(DATA_TYPE.into()),
    }
}
