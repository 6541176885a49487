//! Providers made, shown and deleted. What an account deleted begins no session in it, even if the configuration goes on having
//! it.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    BooleanType, ClientIDListType, CreateOpenIDConnectProviderRequest,
    CreateOpenIDConnectProviderResponse, DateType, DeleteOpenIDConnectProviderRequest,
    GetOpenIDConnectProviderRequest, GetOpenIDConnectProviderResponse,
    ListOpenIDConnectProvidersRequest, ListOpenIDConnectProvidersResponse,
    OpenIDConnectProviderListEntry, OpenIDConnectProviderListType, ThumbprintListType,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::oidc_providers as text;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::oidc::{
    AUDIENCES_MAX, host_in_arn, host_of, is_issuer, provider_arn, providers_of,
};
use strongroom_core::storage::records::OidcProviderRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_core::usage::quotas;
use strongroom_store::Expect;

use super::super::{in_turn, over_quota, tags};
use super::{THUMBPRINTS_MAX, check_arn, get, shown_tags};

/// IAM API, CreateOpenIDConnectProvider. Errors: InvalidInput, EntityAlreadyExists, LimitExceeded.
pub(crate) struct CreateProvider;

impl Operation for CreateProvider {
    type Input = CreateOpenIDConnectProviderRequest;
    type Output = CreateOpenIDConnectProviderResponse;

    fn check(input: &CreateOpenIDConnectProviderRequest) -> Result<(), Refusal> {
        if !is_issuer(input.url.as_str()) {
            let text = text::invalid_url(input.url.as_str());
            return Err(Refusal::new(QueryException::InvalidInput, text));
        }
        if thumbprints(input).len() > THUMBPRINTS_MAX {
            let text = text::TOO_MANY_THUMBPRINTS;
            return Err(Refusal::new(QueryException::InvalidInput, text));
        }
        if input.context_provider.is_some() || input.identity_center_instance_arn.is_some() {
            let text = text::NO_IDENTITY_CENTER;
            return Err(Refusal::new(QueryException::InvalidInput, text));
        }
        tags::check(input.tags.as_ref())
    }

    fn targets(input: &CreateOpenIDConnectProviderRequest) -> Vec<Target<'_>> {
        let provider = Entity::New("oidc-provider", "/", host_of(input.url.as_str()));
        tags::targets_of_new(provider, input.tags.as_ref())
    }

    fn condition_keys<'i>(
        input: &'i CreateOpenIDConnectProviderRequest,
        _: usize,
        keys: &mut Keys<'i>,
    ) {
        tags::condition_keys(input.tags.as_ref(), keys);
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<CreateOpenIDConnectProviderResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let (account, host) = (call.caller.account, host_of(input.url.as_str()));
        let known = call.core.records.oidc_provider(&account, host)?;
        let expect = match known {
            None => Expect::Absent,
            Some(known) if known.record.is_deleted => Expect::At(known.version),
            Some(_) => {
                let text = text::provider_exists(input.url.as_str());
                return Err(refuse_with(QueryException::EntityAlreadyExists, text));
            }
        };
        let record = new_record(call, input);
        if record.client_ids.len() > AUDIENCES_MAX {
            return Err(over_quota(text::CLIENT_IDS_QUOTA, AUDIENCES_MAX));
        }
        let max = quotas::iam::limit(call.core.quotas(), text::PROVIDERS_QUOTA);
        if providers_of(&call.core.records, &account).await?.len() >= max {
            return Err(over_quota(text::PROVIDERS_QUOTA, max));
        }
        let answer = CreateOpenIDConnectProviderResponse {
            open_id_connect_provider_arn: Some(arn(call, host).into()),
            tags: shown_tags(&record),
        };
        call.note_response(recorded::output(&answer));
        let changes = Changes::default().put_oidc_provider(expect, &record);
        request.commit(changes).await?;
        Ok(answer)
    }
}

fn new_record(call: &Call<'_>, input: &CreateOpenIDConnectProviderRequest) -> OidcProviderRecord {
    let mut record = OidcProviderRecord {
        account: call.caller.account,
        host: host_of(input.url.as_str()).to_owned(),
        created: call.core.env.clock.now().into(),
        client_ids: Vec::new(),
        thumbprints: thumbprints(input),
        tags: tags::records(input.tags.as_ref()),
        is_deleted: false,
    };
    for id in input.client_id_list.iter().flat_map(|ids| &ids.0) {
        record.add_client_id(id.as_str());
    }
    record
}

fn thumbprints(input: &CreateOpenIDConnectProviderRequest) -> Vec<String> {
    let all = input.thumbprint_list.iter().flat_map(|list| &list.0);
    all.map(|thumbprint| thumbprint.as_str().to_owned())
        .collect()
}

fn arn(call: &Call<'_>, host: &str) -> String {
    provider_arn(call.caller.partition(), &call.caller.account, host)
}

/// IAM API, GetOpenIDConnectProvider: the URL is told without its scheme. Errors: NoSuchEntity.
pub(crate) struct GetProvider;

impl Operation for GetProvider {
    type Input = GetOpenIDConnectProviderRequest;
    type Output = GetOpenIDConnectProviderResponse;

    fn targets(input: &GetOpenIDConnectProviderRequest) -> Vec<Target<'_>> {
        let arn = input.open_id_connect_provider_arn.as_str();
        vec![Target::Entity(Entity::OidcProvider(arn))]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetOpenIDConnectProviderResponse, Failure> {
        let arn = request.input().open_id_connect_provider_arn.as_str();
        let record = get(request.call(), arn)?.record;
        let (ids, thumbprints) = (record.client_ids.iter(), record.thumbprints.iter());
        Ok(GetOpenIDConnectProviderResponse {
            url: Some(record.host.as_str().into()),
            client_id_list: Some(ClientIDListType(ids.map(|id| id.as_str().into()).collect())),
            thumbprint_list: Some(ThumbprintListType(
                thumbprints.map(|one| one.as_str().into()).collect(),
            )),
            create_date: Some(DateType(record.created.into())),
            tags: shown_tags(&record),
            ..GetOpenIDConnectProviderResponse::default()
        })
    }
}

/// IAM API, ListOpenIDConnectProviders: those that the account created.
pub(crate) struct ListProviders;

impl Operation for ListProviders {
    type Input = ListOpenIDConnectProvidersRequest;
    type Output = ListOpenIDConnectProvidersResponse;

    fn targets(_: &ListOpenIDConnectProvidersRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<ListOpenIDConnectProvidersResponse, Failure> {
        let call = request.call();
        let records = providers_of(&call.core.records, &call.caller.account).await?;
        let mut arns: Vec<String> = records
            .iter()
            .map(|record| arn(call, &record.host))
            .collect();
        arns.sort_unstable();
        let entry = |arn: String| OpenIDConnectProviderListEntry {
            arn: Some(arn.into()),
            is_trusted_identity_propagation_enabled: Some(BooleanType(false)),
        };
        let list = arns.into_iter().map(entry).collect();
        Ok(ListOpenIDConnectProvidersResponse {
            open_id_connect_provider_list: Some(OpenIDConnectProviderListType(list)),
        })
    }
}

/// IAM API, DeleteOpenIDConnectProvider: what is not there needs no deletion. Errors: InvalidInput.
pub(crate) struct DeleteProvider;

impl Operation for DeleteProvider {
    type Input = DeleteOpenIDConnectProviderRequest;
    type Output = NoOutput;

    fn check(input: &DeleteOpenIDConnectProviderRequest) -> Result<(), Refusal> {
        check_arn(input.open_id_connect_provider_arn.as_str())
    }

    fn targets(input: &DeleteOpenIDConnectProviderRequest) -> Vec<Target<'_>> {
        let arn = input.open_id_connect_provider_arn.as_str();
        vec![Target::Entity(Entity::OidcProvider(arn))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let call = request.call();
        let arn = request.input().open_id_connect_provider_arn.as_str();
        if let Some(host) = host_in_arn(&call.caller, arn)
            && let Some(changes) = deletion(call, host)?
        {
            request.commit(changes).await?;
        }
        Ok(NoOutput)
    }
}

/// What ends the provider for the caller's account; nothing if it has ended.
fn deletion(call: &Call<'_>, host: &str) -> Result<Option<Changes>, Failure> {
    let account = call.caller.account;
    let known = call.core.records.oidc_provider(&account, host)?;
    // What was deleted stays so when the configuration gets it back.
    let expect = match &known {
        None if !call.core.provider_hosts()?.iter().any(|it| it == host) => return Ok(None),
        None => Expect::Absent,
        Some(known) if known.record.is_deleted => return Ok(None),
        Some(known) => Expect::At(known.version),
    };
    let record = OidcProviderRecord {
        account,
        host: host.to_owned(),
        created: call.core.env.clock.now().into(),
        client_ids: Vec::new(),
        thumbprints: Vec::new(),
        tags: Vec::new(),
        is_deleted: true,
    };
    Ok(Some(Changes::default().put_oidc_provider(expect, &record)))
}
