//! Determines the caller of a request and the Region that it calls. The caller is authenticated by
//! a signature in the headers or the URL, or by the socket that the request came through; otherwise
//! it is anonymous. No identity is ever taken from an unproven claim.

use strongroom_aws::json::Json;
use strongroom_aws::query::{Form, NotForm};
use strongroom_aws::s3;
use strongroom_aws::sigv4::{AuthFailure, Claim, Expected, Request as SignedRequest, is_presigned};
use strongroom_aws::text::auth as text;
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_core::failure::Cause;
use strongroom_core::identity::Caller;
use strongroom_core::identity::accounts::Unverified;
use strongroom_core::operation::{Op, ResourceKind, Service as AwsService};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::following::Following;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;

use super::{Channel, Request, Unanswered, kmip, service_headers};

/// The Region of unsigned requests. Its partition is used in the ARNs of global resources.
const HOME_REGION: &str = "us-east-1";
/// The account of unsigned requests that name none.
const NO_ACCOUNT: &str = "000000000000";

/// Authenticates a request, and returns its caller and Region.
pub(crate) async fn authenticate(
    core: &Core,
    request: &Request,
    service: &'static AwsService,
) -> Result<(Caller, Region), Unanswered> {
    let sent = Sent {
        request,
        json: None,
        form: None,
        service,
        op: None,
    };
    sent.authenticate(core).await
}

/// Returns whether `op` is called without a signature.
pub(super) fn is_unsigned(op: &Op) -> bool {
    op.resource == ResourceKind::RoleForToken
}

/// The KMS operations that the S3 gateway may call on behalf of its clients.
const FORWARDED: &[&str] = &["Decrypt", "DescribeKey", "GenerateDataKey"];

/// A request whose caller is not yet known.
pub(super) struct Sent<'r> {
    pub request: &'r Request,
    /// The input of a JSON request.
    pub json: Option<&'r Json<'r>>,
    /// The form of a Query request.
    pub form: Option<&'r Form>,
    pub service: &'static AwsService,
    /// The requested operation, if it exists.
    pub op: Option<&'static Op>,
}

impl<'r> Sent<'r> {
    /// Returns the caller, and the Region that it calls.
    pub(super) async fn caller(&self, core: &Core) -> Result<(Caller, Region), Unanswered> {
        match (self.form, self.op) {
            (Some(form), Some(op)) if is_unsigned(op) && kmip::account(self.request).is_none() => {
                self.unsigned(form, core.env.clock.now())
            }
            _ => match core.records.following() {
                // Boxed, so that it does not enlarge the future of every API call.
                Some(following) => Box::pin(self.authenticate_on_standby(core, following)).await,
                None => self.authenticate(core).await,
            },
        }
    }

    /// Authenticates on a standby. If the credential is unknown or cannot be checked, the standby's
    /// store may be outdated. It then catches up with the journal or waits for a promotion, and
    /// tries once more.
    async fn authenticate_on_standby(
        &self,
        core: &Core,
        following: &Following,
    ) -> Result<(Caller, Region), Unanswered> {
        let seen = following.generation();
        let outcome = self.authenticate(core).await;
        let may_be_outdated = matches!(
            outcome,
            Err(Unanswered::Unauthenticated(AuthFailure::UnknownAccessKey)
                | Unanswered::Refused(_)
                | Unanswered::Failed(_))
        );
        if may_be_outdated && following.catch_up(seen).await && core.may(Activity::Serve) {
            return self.authenticate(core).await;
        }
        outcome
    }

    async fn authenticate(&self, core: &Core) -> Result<(Caller, Region), Unanswered> {
        if let Some(account) = kmip::account(self.request) {
            // Boxed, so that it does not enlarge the future of every API call.
            return Box::pin(kmip::authenticate(core, self.request, account, self.op)).await;
        }
        if let Channel::Service(principal) = &self.request.peer.channel
            && service_headers::is_itself(&self.request.headers)
        {
            return self.service_itself(core, principal);
        }
        if let Channel::Service(principal) = &self.request.peer.channel
            && let Some(session) = service_headers::forwarded(&self.request.headers)
        {
            return self.forwarded(core, principal, session);
        }
        self.check_plus()?;
        let claim = self.claim(core.env.clock.now())?;
        let home = self.home(&claim.region)?;
        let unknown = || match core.is_placeholder_key(claim.access_key_id) {
            true => AuthFailure::UnknownPlaceholder,
            false => AuthFailure::UnknownAccessKey,
        };
        let verified =
            core.signers.verify(core, &claim, &home).await.map_err(
                |unverified| match unverified {
                    Unverified::Refused(AuthFailure::UnknownAccessKey) => unknown().into(),
                    Unverified::Refused(AuthFailure::SignatureMismatch)
                        if core.is_placeholder_key(claim.access_key_id) =>
                    {
                        AuthFailure::PlaceholderMismatch.into()
                    }
                    Unverified::Refused(failure) => Unanswered::Unauthenticated(failure),
                    Unverified::Failed(failure) => Unanswered::Failed(failure),
                },
            )?;
        // Some services refuse user sessions, which come from GetSessionToken or GetFederationToken
        // without MFA. The operations below accept such sessions anyway, because they reach only
        // what a user session can already use through other services.
        let serves_sessions = |op: &Op| {
            matches!(
                op.name,
                "ConfirmKeyLoss"
                    | "SearchKeys"
                    | "ListKeyDependents"
                    | "DescribeOwnAccess"
                    | "ExplainOwnDenial"
                    | "ListOwnNames"
            )
        };
        let is_served = |caller: &Caller| {
            self.service.serves_user_sessions
                || !caller.is_user_session()
                || self.op.is_some_and(serves_sessions)
        };
        let caller = verified.filter(is_served);
        let caller = caller.ok_or_else(unknown)?;
        Ok((caller, self.service.place.called(claim.region)))
    }

    /// Rejects a `+` in the query of a form. The form decodes it as a space but the signature
    /// covers it literally, so the signed URL would be ambiguous.
    fn check_plus(&self) -> Result<(), Unanswered> {
        let query = self.request.uri.query().unwrap_or_default();
        match self.form.is_some() && query.contains('+') {
            true => Err(Unanswered::NotForm(NotForm::Malformed)),
            false => Ok(()),
        }
    }

    /// Returns the Region whose partition the caller's ARN uses.
    ///
    /// For IAM and STS that is the home Region, whichever Region was signed, so that their
    /// resources have ARNs in only one partition. If a resource had a second ARN in another
    /// partition, a Deny that names the resource, or a rule that forbids attaching a policy, would
    /// not match that ARN.
    fn home(&self, signed: &Region) -> Result<Region, Unanswered> {
        let acts_on_nothing = |op: &Op| op.resource == ResourceKind::Nothing;
        match self.service.place.is_global() && !self.op.is_some_and(acts_on_nothing) {
            true => home_region(),
            false => Ok(signed.clone()),
        }
    }

    /// Returns the unauthenticated caller of AssumeRoleWithWebIdentity, which needs no signature
    /// (STS API). If the request has a signature, it only selects the Region.
    fn unsigned(&self, form: &Form, now: UnixMillis) -> Result<(Caller, Region), Unanswered> {
        let region = match self.claim(now) {
            Ok(claim) => claim.region,
            Err(_) => home_region()?,
        };
        let role = form.get("RoleArn").unwrap_or_default();
        let account = role.split(':').nth(4).unwrap_or_default();
        let account = account.parse().or_else(|_| NO_ACCOUNT.parse());
        let account = account.map_err(|_| internal("the placeholder account ID is invalid"))?;
        Ok((Caller::web_identity(account, "", None), region))
    }

    /// Returns the service that owns the request's socket as the caller.
    fn service_itself(&self, core: &Core, principal: &str) -> Result<(Caller, Region), Unanswered> {
        let (region, account) = service_headers::scope(&self.request.headers)?;
        let exists = core.account_exists(&account);
        if !exists.map_err(Unanswered::Failed)? {
            let text = text::unknown_service_account(account.as_str());
            return Err(AuthFailure::Incomplete(text).into());
        }
        let region = self.service.place.called(region);
        Ok((Caller::service(principal, account), region))
    }

    /// Returns the caller on whose behalf the S3 gateway calls. `session` names a forward session,
    /// in which the server remembers a client that it has authenticated for the gateway. Fails if
    /// that session is unknown or has expired, or if the operation is not in [`FORWARDED`].
    fn forwarded(
        &self,
        core: &Core,
        principal: &str,
        session: &str,
    ) -> Result<(Caller, Region), Unanswered> {
        let found = core.forwards.find(&core.env, session);
        let found = found.filter(|_| principal == s3::PRINCIPAL);
        let forward = found.ok_or(AuthFailure::ExpiredSession)?;
        let session = forward.caller.session.as_ref();
        if session.is_some_and(|session| core.has_expired(&session.record)) {
            return Err(AuthFailure::ExpiredSession.into());
        }
        let is_served = |op: &Op| op.service.name == "kms" && FORWARDED.contains(&op.name);
        if !self.op.is_none_or(is_served) {
            return Err(AuthFailure::Incomplete(text::NOT_FORWARDED.to_owned()).into());
        }
        let region = self.region_of_key(&forward.regions);
        let region = region
            .ok_or_else(|| internal("a forward session has no Region"))?
            .clone();
        Ok((forward.caller.clone(), region))
    }

    /// Returns the one of `regions` that the request's key ARN names, or else the first.
    fn region_of_key<'f>(&self, regions: &'f [Region]) -> Option<&'f Region> {
        let named = match self.json.and_then(|json| json.get("KeyId")) {
            Some(Json::String(key)) => key.split(':').nth(3),
            _ => None,
        };
        let mut all = regions.iter();
        let found = all.find(|region| Some(region.as_str()) == named);
        found.or(regions.first())
    }

    /// Parses the request's signature, and checks everything that does not need the signing key.
    fn claim(&self, now: UnixMillis) -> Result<Claim<'r>, AuthFailure> {
        let request = self.request;
        let signed = SignedRequest {
            method: &request.method,
            uri: &request.uri,
            headers: &request.headers,
            body_sha256: sha256(&[&request.body]),
        };
        // Every valid Region is served, and each has its own keys.
        let expected = Expected {
            services: &[self.service.name],
            region: &|_| true,
        };
        let now = now.seconds();
        let form = self.form;
        let parameter = |name: &str| form.and_then(|form| form.get(name));
        let is_in_headers = request.headers.contains_key(http::header::AUTHORIZATION);
        match !is_in_headers && is_presigned(&parameter) {
            true => Claim::parse_presigned(&signed, &parameter, &expected, now),
            false => Claim::parse(&signed, &expected, now),
        }
    }
}

fn home_region() -> Result<Region, Unanswered> {
    HOME_REGION
        .parse()
        .map_err(|_| internal("the home Region is invalid"))
}

fn internal(invariant: &'static str) -> Unanswered {
    Unanswered::Failed(Cause::Invariant(invariant).into())
}
