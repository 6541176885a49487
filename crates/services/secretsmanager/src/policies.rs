//! Resource policies. Users and roles are stored by unique id, so a secret never passes to a new
//! principal with the name of a deleted one.

use strongroom_aws::error::{KmsException, SecretsException};
use strongroom_aws::secretsmanager::{
    BooleanType, DeleteResourcePolicyRequest, DeleteResourcePolicyResponse,
    GetResourcePolicyRequest, GetResourcePolicyResponse, ListResourcePoliciesRequest,
    ListResourcePoliciesResponse, NonEmptyResourcePolicyType, PutResourcePolicyRequest,
    PutResourcePolicyResponse, ResourcePolicyNameType, ResourcePolicySummary,
    ResourcePolicySummaryListType, ValidateResourcePolicyRequest, ValidateResourcePolicyResponse,
    ValidationErrorsEntry, ValidationErrorsType,
};
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target, require_on_secret};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable, refuse_with};
use strongroom_core::identity::{bind_or_name, show};
use strongroom_core::storage::records::Stored;
use strongroom_policy::bucket::is_public;
use strongroom_policy::{Grammar, Policy};

use super::change::{lock, save};
use super::draft::Draft;
use super::records::secrets::SecretRecord;
use super::rules::{
    existing, invalid_next_token, invalid_parameter, require_active, require_manageable, targets,
};
use super::secret::Secret;

/// The name of the only policy.
const NAME: &str = "default";
const PUT: &str = "secretsmanager:PutResourcePolicy";

/// Secrets Manager API, PutResourcePolicy.
pub(super) struct PutResourcePolicy;

impl Operation for PutResourcePolicy {
    type Input = PutResourcePolicyRequest;
    type Output = PutResourcePolicyResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let is_blocked = input.block_public_policy.map(|flag| flag.0);
        keys.truth("secretsmanager:blockpublicpolicy", is_blocked);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        check_name(input.policy_name.as_ref())?;
        let (_guard, request, secret) = lock(request).await?;
        require_manageable(&secret.record)?;
        let policy = parse(call, &input.resource_policy)?;
        if input.block_public_policy.is_some_and(|flag| flag.0) && is_public(&policy) {
            return Err(refuse_with(
                SecretsException::PublicPolicy,
                text::PUBLIC_POLICY,
            ));
        }
        let mut draft = Draft::of(&secret);
        draft.record.policy = Some(policy.to_pretty());
        draft.record.policy_origins = None;
        require_kept_permission(&request, PUT, &draft.record, text::POLICY_LOCKS_OUT)?;
        save(&request, draft).await?;
        Ok(PutResourcePolicyResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(secret.record.name.as_str().into()),
            policy_name: Some(NAME.into()),
        })
    }
}

/// Secrets Manager API, GetResourcePolicy.
pub(super) struct GetResourcePolicy;

impl Operation for GetResourcePolicy {
    type Input = GetResourcePolicyRequest;
    type Output = GetResourcePolicyResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        check_name(request.input().policy_name.as_ref())?;
        let secret = existing(&request)?;
        let record = &secret.record;
        require_active(record)?;
        let mut response = GetResourcePolicyResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(record.name.as_str().into()),
            ..GetResourcePolicyResponse::default()
        };
        if let Some(document) = &record.policy {
            let policy = Policy::parse_stored(document, Grammar::Key).map_err(|_| Unreadable)?;
            let policy = show(&request.core().records, &policy, record.region.partition())?;
            response.resource_policy = Some(policy.to_pretty().into());
            response.policy_name = Some(NAME.into());
        }
        Ok(response)
    }
}

/// Secrets Manager API, DeleteResourcePolicy.
pub(super) struct DeleteResourcePolicy;

impl Operation for DeleteResourcePolicy {
    type Input = DeleteResourcePolicyRequest;
    type Output = DeleteResourcePolicyResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        check_name(request.input().policy_name.as_ref())?;
        let (_guard, request, secret) = lock(request).await?;
        require_manageable(&secret.record)?;
        let mut draft = Draft::of(&secret);
        if draft.record.policy.take().is_some() {
            save(&request, draft).await?;
        }
        Ok(DeleteResourcePolicyResponse {
            arn: Some(secret.arn.as_str().into()),
            name: Some(secret.record.name.as_str().into()),
            policy_name: Some(NAME.into()),
        })
    }
}

/// Secrets Manager API, ListResourcePolicies. There is never a second page.
pub(super) struct ListResourcePolicies;

impl Operation for ListResourcePolicies {
    type Input = ListResourcePoliciesRequest;
    type Output = ListResourcePoliciesResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        targets(&input.secret_id)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let secret = existing(&request)?;
        require_active(&secret.record)?;
        if request.input().next_token.is_some() {
            return Err(invalid_next_token());
        }
        let summaries = secret.policy.iter().map(|_| ResourcePolicySummary {
            policy_name: Some(NAME.into()),
        });
        Ok(ListResourcePoliciesResponse {
            resource_policies: ResourcePolicySummaryListType(summaries.collect()),
            next_token: None,
        })
    }
}

/// Secrets Manager API, ValidateResourcePolicy.
pub(super) struct ValidateResourcePolicy;

impl Operation for ValidateResourcePolicy {
    type Input = ValidateResourcePolicyRequest;
    type Output = ValidateResourcePolicyResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let target = || match &input.secret_id {
            Some(id) => Target::Secret(id.as_str()),
            None => Target::Account,
        };
        vec![target(), target()]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        let secret = input
            .secret_id
            .as_ref()
            .map(|_| existing(&request))
            .transpose()?;
        let policy = parse(request.call(), &input.resource_policy)?;
        let mut errors = Vec::new();
        let mut fail = |check: &str, message: &str| {
            errors.push(ValidationErrorsEntry {
                check_name: Some(check.into()),
                error_message: Some(message.into()),
            });
        };
        if is_public(&policy) {
            fail("BlockPublicPolicyCheck", text::PUBLIC_POLICY);
        }
        if let Some(secret) = secret {
            require_active(&secret.record)?;
            let mut record = secret.record.clone();
            record.policy = Some(policy.to_pretty());
            match require_kept_permission(&request, PUT, &record, text::POLICY_LOCKS_OUT) {
                Err(Failure::Refused(_)) => fail("LockoutCheck", text::POLICY_LOCKS_OUT),
                other => other?,
            }
        }
        Ok(ValidateResourcePolicyResponse {
            policy_validation_passed: Some(BooleanType(errors.is_empty())),
            validation_errors: Some(ValidationErrorsType(errors)),
        })
    }
}

/// Checks that the caller would still be allowed `action` with this request if the secret became
/// `record`. Errors: AccessDeniedException with `message`.
pub(super) fn require_kept_permission<O: Operation>(
    request: &Authorized<'_, O>,
    action: &str,
    record: &SecretRecord,
    message: &str,
) -> Result<(), Failure> {
    let (record, input) = (record.clone(), request.input());
    let secret = Secret::load(Stored { version: 0, record })?;
    match require_on_secret(request.call(), action, &secret, &|keys| {
        O::condition_keys(input, 0, keys)
    }) {
        Err(Failure::Refused(_)) => {
            // No stored policy denies this, so there is no decision to explain.
            request.call().take_denial();
            Err(refuse_with(KmsException::AccessDenied, message))
        }
        other => other,
    }
}

fn check_name(name: Option<&ResourcePolicyNameType>) -> Result<(), Failure> {
    match name.is_none_or(|name| name.as_str() == NAME) {
        true => Ok(()),
        false => Err(invalid_parameter(text::ONLY_DEFAULT_POLICY)),
    }
}

/// Parses a policy and binds its principals. Errors: MalformedPolicyDocumentException.
fn parse(call: &Call<'_>, document: &NonEmptyResourcePolicyType) -> Result<Policy, Failure> {
    let malformed = |message: &str| refuse_with(SecretsException::MalformedPolicyDocument, message);
    let policy = Policy::parse(document.as_str(), Grammar::Key);
    let policy = policy.map_err(|error| malformed(&text::malformed_policy(&error.to_string())))?;
    let bound = bind_or_name(call.core, &policy, call.region.partition())?;
    bound.map_err(|_| malformed(text::UNSUPPORTED_PRINCIPAL))
}
