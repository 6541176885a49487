//! The operations on external account bindings: the credentials with which an ACME client registers,
//! and the IAM role that its account then acts as.

use std::time::Duration;

use strongroom_aws::acm::{
    AcmeExternalAccountBinding, AcmeExternalAccountBindingList, AcmeExternalAccountBindingSummary,
    CreateAcmeExternalAccountBindingRequest, CreateAcmeExternalAccountBindingResponse,
    DeleteAcmeExternalAccountBindingRequest, DescribeAcmeExternalAccountBindingRequest,
    DescribeAcmeExternalAccountBindingResponse, Expiration,
    GetAcmeExternalAccountBindingCredentialsRequest,
    GetAcmeExternalAccountBindingCredentialsResponse, ListAcmeExternalAccountBindingsRequest,
    ListAcmeExternalAccountBindingsResponse, MacKey, RevokeAcmeExternalAccountBindingRequest,
    TimeType, Timestamp,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_base::id::{uuid, uuid_of_hash};
use strongroom_base::{Env, Secret, UnixMillis};
use strongroom_core::access::authorize::{
    Authorized, Entity, Keys, NamedResource, Operation, Target,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::role_arn;
use strongroom_core::storage::records::{Millis, SecretBytes};
use strongroom_core::storage::repository::{Changes, EntityName};
use strongroom_pki::acme::base64url;

use super::records::BindingRecord;
use super::resources::{self, BINDING, child_arn, endpoint_arn};
use super::{PRINCIPAL, acme, endpoints, invalid, tags};
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::records::ResourceName;

const LIFETIME_MINUTES_MAX: u64 = 100 * 365 * 24 * 60;

/// Builds AcmeExternalAccountBinding or its summary, which have the same members.
macro_rules! describe {
    ($shape:ident, $record:expr) => {{
        let record: &BindingRecord = $record;
        let arn = child_arn(&record.endpoint, BINDING, &record.id);
        let time = |time: Millis| Timestamp(time.into());
        $shape {
            acme_external_account_binding_arn: Some(arn.into()),
            acme_endpoint_arn: Some(endpoint_arn(&record.endpoint).into()),
            role_arn: Some(record.role_arn.as_str().into()),
            expires_at: record.expires.map(time),
            revoked_at: record.revoked.map(time),
            last_used_at: record.last_used.map(time),
            created_at: Some(time(record.created)),
            updated_at: Some(time(record.revoked.unwrap_or(record.created))),
        }
    }};
}

/// AWS Certificate Manager API, CreateAcmeExternalAccountBinding.
pub(super) struct CreateAcmeExternalAccountBinding;

impl Operation for CreateAcmeExternalAccountBinding {
    type Input = CreateAcmeExternalAccountBindingRequest;
    type Output = CreateAcmeExternalAccountBindingResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        tags::check(input.tags.as_ref(), "")
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let arn = input.acme_endpoint_arn.as_str();
        let role = Target::Entity(Entity::Role(role_name(input.role_arn.as_str())));
        let mut targets = vec![resources::target(arn), role];
        targets.extend(
            input
                .tags
                .as_ref()
                .map(|_| resources::new_binding_target(arn)),
        );
        targets
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        match index {
            1 => keys.one("iam:passedtoservice", PRINCIPAL),
            _ => tags::condition_keys(input.tags.as_ref(), keys),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input, env) = (request.call(), request.input(), request.env());
        let endpoint = resources::endpoint(call, input.acme_endpoint_arn.as_str())?
            .record
            .name;
        // An identical request gets the same id, and so finds its earlier binding.
        let hash = resources::request_hash(input.idempotency_token.as_ref(), input);
        let derived = hash.and_then(|hash| hash.first_chunk().copied());
        let id = derived.map_or_else(|| uuid(&*env.random), uuid_of_hash);
        call.note_resource(child_arn(&endpoint, BINDING, &id));
        let record = match resources::child(call.core, &endpoint, &id)? {
            Some(earlier) => earlier.record,
            None => {
                let now = env.clock.now();
                let record = BindingRecord {
                    role_id: trusting_role(call, &endpoint, input.role_arn.as_str())?,
                    role_arn: input.role_arn.as_str().to_owned(),
                    endpoint,
                    id,
                    mac_key: mac_key(env),
                    created: now.into(),
                    expires: input
                        .expiration
                        .as_ref()
                        .map(|it| expiry(it, call.core.later_time()))
                        .transpose()?,
                    revoked: None,
                    last_used: None,
                    accounts: None,
                    tags: tags::records(input.tags.as_ref()),
                };
                resources::create(&request, &record).await?;
                record
            }
        };
        Ok(CreateAcmeExternalAccountBindingResponse {
            external_account_binding: Some(describe!(AcmeExternalAccountBinding, &record)),
        })
    }
}

/// AWS Certificate Manager API, DescribeAcmeExternalAccountBinding.
pub(super) struct DescribeAcmeExternalAccountBinding;

impl Operation for DescribeAcmeExternalAccountBinding {
    type Input = DescribeAcmeExternalAccountBindingRequest;
    type Output = DescribeAcmeExternalAccountBindingResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(
            input.acme_external_account_binding_arn.as_str(),
        )]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().acme_external_account_binding_arn.as_str();
        let record = resources::binding(request.call(), arn)?.record;
        Ok(DescribeAcmeExternalAccountBindingResponse {
            external_account_binding: Some(describe!(AcmeExternalAccountBinding, &record)),
        })
    }
}

/// AWS Certificate Manager API, GetAcmeExternalAccountBindingCredentials.
pub(super) struct GetAcmeExternalAccountBindingCredentials;

impl Operation for GetAcmeExternalAccountBindingCredentials {
    type Input = GetAcmeExternalAccountBindingCredentialsRequest;
    type Output = GetAcmeExternalAccountBindingCredentialsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let arn = input.acme_external_account_binding_arn.as_str();
        let role = Target::Entity(Entity::Named(arn, role_of_binding));
        vec![resources::target(arn), role]
    }

    fn condition_keys<'i>(_: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        if index == 1 {
            keys.one("iam:passedtoservice", PRINCIPAL);
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().acme_external_account_binding_arn.as_str();
        let record = resources::binding(request.call(), arn)?.record;
        if !record.is_usable(request.core().later_time()) {
            return Err(invalid("The binding is revoked or has expired. Create another.").into());
        }
        Ok(GetAcmeExternalAccountBindingCredentialsResponse {
            mac_key: Some(MacKey(Secret::new(base64url(record.mac_key.0.expose())))),
            key_id: Some(record.id.into()),
        })
    }
}

/// AWS Certificate Manager API, ListAcmeExternalAccountBindings.
pub(super) struct ListAcmeExternalAccountBindings;

impl Operation for ListAcmeExternalAccountBindings {
    type Input = ListAcmeExternalAccountBindingsRequest;
    type Output = ListAcmeExternalAccountBindingsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let endpoint = resources::endpoint(call, input.acme_endpoint_arn.as_str())?
            .record
            .name;
        let (token, limit) = (input.next_token.as_ref(), input.max_results.map(|it| it.0));
        let page =
            resources::page::<BindingRecord>(call.core, &[endpoint.id.as_bytes()], token, limit)
                .await?;
        let summaries = page
            .records
            .iter()
            .map(|it| describe!(AcmeExternalAccountBindingSummary, it));
        Ok(ListAcmeExternalAccountBindingsResponse {
            external_account_bindings: Some(AcmeExternalAccountBindingList(summaries.collect())),
            next_token: page.next.map(Into::into),
        })
    }
}

/// AWS Certificate Manager API, RevokeAcmeExternalAccountBinding. Existing accounts are unaffected.
pub(super) struct RevokeAcmeExternalAccountBinding;

impl Operation for RevokeAcmeExternalAccountBinding {
    type Input = RevokeAcmeExternalAccountBindingRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(
            input.acme_external_account_binding_arn.as_str(),
        )]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let arn = request.input().acme_external_account_binding_arn.as_str();
        let mut binding = resources::binding(request.call(), arn)?;
        if binding.record.revoked.is_some() {
            return Err(refuse_with(
                CertificateException::Conflict,
                "The binding is already revoked.",
            ));
        }
        binding.record.revoked = Some(request.env().clock.now().into());
        request.commit(Changes::default().update(&binding)).await?;
        Ok(NoOutput)
    }
}

/// AWS Certificate Manager API, DeleteAcmeExternalAccountBinding. Existing accounts are unaffected.
pub(super) struct DeleteAcmeExternalAccountBinding;

impl Operation for DeleteAcmeExternalAccountBinding {
    type Input = DeleteAcmeExternalAccountBindingRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(
            input.acme_external_account_binding_arn.as_str(),
        )]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        endpoints::delete(
            &request,
            request.input().acme_external_account_binding_arn.as_str(),
        )
        .await
    }
}

impl BindingRecord {
    /// Returns whether an account can be registered with it at `now`.
    pub(super) fn is_usable(&self, now: UnixMillis) -> bool {
        self.revoked.is_none() && self.expires.is_none_or(|end| now < end.into())
    }
}

fn role_name(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or_default()
}

/// Returns the ARN and the tags that policies see of the role of the binding `arn`.
fn role_of_binding(call: &Call<'_>, arn: &str) -> Result<NamedResource, Failure> {
    let arn = resources::binding(call, arn)?.record.role_arn;
    let name = EntityName::new(call.caller.account, role_name(&arn));
    let role = call.core.records.role(&name)?;
    Ok(NamedResource {
        tags: role.map_or_else(Vec::new, |role| role.record.tags.clone()),
        shared: None,
        arn,
    })
}

/// Returns the unique id of the caller's role `arn`. Errors: ValidationException unless it exists
/// and trusts the service.
fn trusting_role(call: &Call<'_>, endpoint: &ResourceName, arn: &str) -> Result<String, Failure> {
    let role = call
        .core
        .records
        .role(&EntityName::new(call.caller.account, role_name(arn)))?;
    let role = role.filter(|role| role_arn(call.region.partition(), &role.record.entity) == arn);
    let role = role.ok_or_else(|| invalid(format!("This account has no role {arn}.")))?;
    match acme::is_trusted(call.core, endpoint, &role)? {
        true => Ok(role.record.entity.id.clone()),
        false => Err(invalid(format!(
            "The trust policy of {arn} must allow sts:AssumeRole for the service {PRINCIPAL}."
        ))
        .into()),
    }
}

fn mac_key(env: &Env) -> SecretBytes {
    let mut key = Secret::new(env.random_bytes::<32>());
    // Its base64url must not begin with a hyphen, which clients would parse as an option.
    let [first, ..] = key.expose_mut();
    *first &= 0x7f;
    SecretBytes(Secret::new(key.expose().to_vec()))
}

fn expiry(expiration: &Expiration, now: UnixMillis) -> Result<Millis, Refusal> {
    let minutes = expiration
        .value
        .0
        .unsigned_abs()
        .saturating_mul(match expiration.kind {
            TimeType::Minutes => 1,
            TimeType::Hours => 60,
            TimeType::Days => 24 * 60,
        });
    match minutes <= LIFETIME_MINUTES_MAX {
        true => Ok(now.plus(Duration::from_secs(minutes * 60)).into()),
        false => Err(invalid(
            "Expiration must be at most 100 years. Omit it for no expiry.",
        )),
    }
}
