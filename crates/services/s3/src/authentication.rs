//! Authenticates S3 requests by verifying their signature as the client sent it. Unsigned requests
//! are anonymous.

use strongroom_aws::s3::admission::{ChunkContext, Head};
use strongroom_aws::s3::{Code, Error, Request};
use strongroom_aws::sigv4::s3::{self as signature, Signature};
use strongroom_aws::sigv4::{AuthFailure, Claim};
use strongroom_aws::text::auth::DEVELOPMENT_CREDENTIALS;
use strongroom_base::id::Region;
use strongroom_core::call::Source;
use strongroom_core::identity::Caller;
use strongroom_core::identity::accounts::Unverified;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::unsealed::Core;

use super::errors::s3_error;

/// The result of authenticating a request.
pub(super) struct Authentication {
    /// The signer, or `None` for an anonymous request.
    pub caller: Option<Caller>,
    /// The Region in the signature's scope.
    pub region: Option<Region>,
    pub signed: SignatureVersion,
    /// The context for verifying chunk signatures, if the body has any.
    pub chunks: Option<ChunkContext>,
    /// The age of the signature, if it has a timestamp.
    age_millis: Option<i64>,
}

/// How a request is signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SignatureVersion {
    Unsigned,
    Version4,
    /// A presigned URL or form. It gives no access to KMS keys.
    Version2,
}

impl Authentication {
    /// Verifies the signature of `request`. `region` applies if the signature has no scope. Fails
    /// if the signature is malformed, expired or wrong.
    pub(super) async fn verify(
        core: &Core,
        request: &Request,
        region: &Region,
    ) -> Result<Self, Error> {
        // A signed header must match the client's clock, whereas a signed URL or form expires.
        let now = match request.header("authorization") {
            Some(_) => core.env.clock.now(),
            None => core.access_time(),
        };
        match signature::read(request, now.seconds())? {
            Signature::None => Ok(Self::without_scope(None, SignatureVersion::Unsigned)),
            Signature::Version4(claim) => Self::verify_v4(core, request, &claim)
                .await
                .map_err(|error| with_development_hint(core, claim.access_key_id, error)),
            Signature::Version2(sigv2) => {
                let message = sigv2.string_to_sign(request);
                let mut verified = (core.signers)
                    .verify_link(core, &sigv2, message.as_bytes(), region)
                    .await;
                // boto3 signs `/bucket/` but sends `/bucket`.
                if request.address.key.is_none()
                    && !message.ends_with('/')
                    && !message.contains('?')
                    && matches!(
                        verified,
                        Err(Unverified::Refused(AuthFailure::SignatureMismatch))
                    )
                {
                    let message = format!("{message}/");
                    verified = core
                        .signers
                        .verify_link(core, &sigv2, message.as_bytes(), region)
                        .await;
                }
                let unknown = || {
                    let error = with_development_hint(
                        core,
                        sigv2.access_key_id,
                        Code::InvalidAccessKeyId.into(),
                    );
                    error.with("AWSAccessKeyId", sigv2.access_key_id)
                };
                let caller = verified.map_err(|unverified| match unverified {
                    Unverified::Refused(AuthFailure::ExpiredSession) => Code::ExpiredToken.into(),
                    Unverified::Refused(_) => sigv2.mismatch(request),
                    Unverified::Failed(failure) => s3_error(&failure),
                })?;
                let caller = caller.ok_or_else(unknown)?;
                Ok(Self::without_scope(
                    Some(caller),
                    SignatureVersion::Version2,
                ))
            }
        }
    }

    /// Builds the result for the caller of another service, which has verified the signature.
    pub(super) fn of_caller(caller: Caller) -> Self {
        Self::without_scope(Some(caller), SignatureVersion::Version4)
    }

    /// Builds the result for a request without a Signature Version 4 scope.
    fn without_scope(caller: Option<Caller>, signed: SignatureVersion) -> Self {
        Self {
            caller,
            region: None,
            signed,
            chunks: None,
            age_millis: None,
        }
    }

    async fn verify_v4(core: &Core, request: &Request, claim: &Claim<'_>) -> Result<Self, Error> {
        let verified = core.signers.verify(core, claim, &claim.region).await;
        let verified = verified.map_err(|unverified| match unverified {
            Unverified::Refused(failure) => claim.refused_by_s3(request, &failure),
            Unverified::Failed(failure) => s3_error(&failure),
        })?;
        let unknown = || claim.refused_by_s3(request, &AuthFailure::UnknownAccessKey);
        let signed_at = claim.timestamp.saturating_mul(1000);
        Ok(Self {
            caller: Some(verified.ok_or_else(unknown)?),
            region: Some(claim.region.clone()),
            signed: SignatureVersion::Version4,
            chunks: chunks(core, request, claim),
            age_millis: Some(core.env.clock.now().0.saturating_sub(signed_at)),
        })
    }

    /// Rejects a signature for a Region other than the bucket's. SDKs read the correct Region from
    /// the error and retry.
    pub(super) fn require_region(&self, bucket: &Bucket) -> Result<(), Error> {
        let region = &bucket.record.region;
        match &self.region {
            Some(signed) if signed != region => Err(signature::wrong_region(signed, region)),
            _ => Ok(()),
        }
    }

    /// Returns the client as policies and the audit log see it, for bucket and object requests.
    pub(super) fn source(&self, head: &Head, request: &Request) -> Source {
        let text = |name| request.header_text(name).map(String::from);
        let mut condition_keys = self.signature_keys(request);
        condition_keys.extend(text("referer").map(|referer| ("aws:referer", referer)));
        condition_keys.extend(
            head.tls_version
                .map(|it| ("s3:tlsversion", it.number().to_owned())),
        );
        Source {
            // Policies name an IPv4 client of an IPv6 socket by its IPv4 address.
            address: head.peer.to_canonical(),
            user_agent: text("user-agent").unwrap_or_default(),
            is_secure: head.is_secure,
            tls: None,
            via: None,
            condition_keys,
        }
    }

    /// S3 API Reference, "Signature Version 4 Authentication Specific Policy Keys".
    fn signature_keys(&self, request: &Request) -> Vec<(&'static str, String)> {
        let version = match self.signed {
            SignatureVersion::Unsigned => return Vec::new(),
            SignatureVersion::Version4 => "AWS4-HMAC-SHA256",
            SignatureVersion::Version2 => "AWS",
        };
        let kind = match (&request.form, request.header("authorization")) {
            (Some(_), _) => "POST",
            (None, Some(_)) => "REST-HEADER",
            (None, None) => "REST-QUERY-STRING",
        };
        let payload = request
            .header("x-amz-content-sha256")
            .unwrap_or("UNSIGNED-PAYLOAD");
        let keys = [
            ("s3:signatureversion", version.to_owned()),
            ("s3:authtype", kind.to_owned()),
            ("s3:x-amz-content-sha256", payload.to_owned()),
        ];
        let age = self
            .age_millis
            .map(|age| ("s3:signatureage", age.max(0).to_string()));
        keys.into_iter().chain(age).collect()
    }
}

fn with_development_hint(core: &Core, access_key_id: &str, mut error: Error) -> Error {
    let is_refused = matches!(
        error.code,
        Code::InvalidAccessKeyId | Code::InvalidToken | Code::SignatureDoesNotMatch
    );
    if is_refused && core.is_placeholder_key(access_key_id) {
        error.message = format!("{} {DEVELOPMENT_CREDENTIALS}", error.message);
    }
    error
}

fn chunks(core: &Core, request: &Request, claim: &Claim<'_>) -> Option<ChunkContext> {
    if !signature::has_signed_chunks(request) {
        return None;
    }
    let key = core.signers.key_of(claim)?;
    let (_, scope) = claim.credential.split_once('/')?;
    let key = (core.forwards).begin_upload(&core.env, key, claim.timestamp, scope);
    Some(ChunkContext {
        key,
        seed: claim.signature(),
    })
}
