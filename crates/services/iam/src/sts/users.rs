//! Sessions of users and of accounts' roots, and those of federated users. None of them may do more than who
//! asked for it.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::sts::{
    DurationSecondsType, FederatedUser, GetFederationTokenRequest, GetFederationTokenResponse,
    GetSessionTokenRequest, GetSessionTokenResponse, NonNegativeIntegerType,
};
use strongroom_aws::text::sts as text;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Caller, Identity, federated_user_arn};
use strongroom_core::storage::records::SessionOf;

use super::sessions::{self, NewSession};
use super::tags::{self, SessionTags};
use super::{limits, require_long_term, verify_second_factor};

/// How long a session lasts when nobody says (STS API, GetSessionToken and GetFederationToken).
const SECONDS_DEFAULT: i32 = 43_200;
/// The longest session of a root, and of a federated user of one; longer ones are shortened.
const ROOT_SECONDS_MAX: i32 = 3600;

/// STS API, GetSessionToken: needs no permission.
pub(crate) struct GetSessionToken;

impl Operation for GetSessionToken {
    type Input = GetSessionTokenRequest;
    type Output = GetSessionTokenResponse;

    fn targets(_: &GetSessionTokenRequest) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn prepare(call: &Call<'_>, input: &GetSessionTokenRequest) -> Result<(), Failure> {
        require_long_term(&call.caller, "GetSessionToken")?;
        let (serial_number, code) = (input.serial_number.as_ref(), input.token_code.as_ref());
        verify_second_factor(call, serial_number, code).await
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetSessionTokenResponse, Failure> {
        let caller = request.caller();
        require_long_term(caller, "GetSessionToken")?;
        let of = match &caller.identity {
            Identity::Root => SessionOf::Root(caller.account),
            Identity::User(user) => SessionOf::User(user.record.entity.id.clone()),
            _ => return Err(session_credentials("GetSessionToken")),
        };
        let session = NewSession {
            account: caller.account,
            of,
            name: String::new(),
            seconds: seconds(caller, request.input().duration_seconds),
            limits: None,
            tags: SessionTags::default(),
            source_identity: None,
            provider: None,
            role: None,
            claims: None,
        };
        let credentials = sessions::begin(
            &request,
            session,
            request.input().minimum_session_token_size,
        )
        .await?;
        let mut answer = GetSessionTokenResponse {
            ..GetSessionTokenResponse::default()
        };
        sessions::note(request.call(), &credentials, &answer);
        answer.credentials = Some(credentials);
        Ok(answer)
    }
}

/// STS API, GetFederationToken.
pub(crate) struct GetFederationToken;

impl Operation for GetFederationToken {
    type Input = GetFederationTokenRequest;
    type Output = GetFederationTokenResponse;

    fn check(input: &GetFederationTokenRequest) -> Result<(), Refusal> {
        requested_limits(input).check_sizes()
    }

    fn targets(input: &GetFederationTokenRequest) -> Vec<Target<'_>> {
        let user = || Target::Entity(Entity::FederatedUser(input.name.as_str()));
        match requested_tags(input).pairs().next() {
            // The second is for the tags, as the row in operations() says.
            Some(_) => vec![user(), user()],
            None => vec![user()],
        }
    }

    fn condition_keys<'i>(input: &'i GetFederationTokenRequest, _: usize, keys: &mut Keys<'i>) {
        keys.request_tag_texts(requested_tags(input).pairs());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetFederationTokenResponse, Failure> {
        let (core, caller, input) = (request.core(), request.caller(), request.input());
        require_long_term(caller, "GetFederationToken")?;
        requested_tags(input).check()?;
        requested_limits(input).check()?;
        let of = match &caller.identity {
            Identity::Root => SessionOf::FederatedByRoot(caller.account),
            Identity::User(user) => SessionOf::FederatedByUser(user.record.entity.id.clone()),
            _ => return Err(session_credentials("GetFederationToken")),
        };
        let tags = requested_tags(input).inheriting(caller)?;
        let limits = requested_limits(input);
        let packed = limits.packed_size(&tags.tags)?;
        let (partition, name) = (caller.partition(), input.name.as_str());
        let session = NewSession {
            account: caller.account,
            of,
            name: name.to_owned(),
            seconds: seconds(caller, input.duration_seconds),
            // Without session policies nothing passes them.
            limits: Some(limits.resolve(&core.records, partition, &caller.account)?),
            tags,
            source_identity: None,
            provider: None,
            role: None,
            claims: None,
        };
        let credentials =
            sessions::begin(&request, session, input.minimum_session_token_size).await?;
        let mut answer = GetFederationTokenResponse {
            federated_user: Some(FederatedUser {
                federated_user_id: format!("{}:{name}", caller.account).into(),
                arn: federated_user_arn(partition, &caller.account, name).into(),
            }),
            // CAP: told even when nothing was packed.
            packed_policy_size: Some(NonNegativeIntegerType(packed.unwrap_or(0))),
            ..GetFederationTokenResponse::default()
        };
        sessions::note(request.call(), &credentials, &answer);
        answer.credentials = Some(credentials);
        Ok(answer)
    }
}

fn requested_tags(input: &GetFederationTokenRequest) -> tags::RequestedTags<'_> {
    tags::RequestedTags {
        tags: input.tags.as_ref(),
        transitive: None,
    }
}

fn requested_limits(input: &GetFederationTokenRequest) -> limits::RequestedLimits<'_> {
    limits::RequestedLimits {
        policy: input.policy.as_ref().map(|policy| policy.as_str()),
        arns: input.policy_arns.as_ref(),
    }
}

fn seconds(caller: &Caller, asked: Option<DurationSecondsType>) -> i64 {
    let seconds = asked.map_or(SECONDS_DEFAULT, |DurationSecondsType(seconds)| seconds);
    i64::from(match caller.identity {
        Identity::Root => seconds.min(ROOT_SECONDS_MAX),
        _ => seconds,
    })
}

fn session_credentials(operation: &str) -> Failure {
    let text = text::session_credentials(operation);
    refuse_with(QueryException::AccessDenied, text)
}
