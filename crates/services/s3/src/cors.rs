//! The CORS rules of a bucket (S3 User Guide, "Elements of a CORS configuration"). They only tell
//! browsers which pages may send requests; they never grant access.

use http::HeaderName;
use strongroom_aws::error::Refusal;
use strongroom_aws::s3::admission::{CorsMatch, MatchCors};
use strongroom_aws::s3::shapes::{
    AllowedHeader, AllowedHeaders, AllowedMethod, AllowedMethods, AllowedOrigin, AllowedOrigins,
    CORSRule, CORSRules, DeleteBucketCorsRequest, ExposeHeader, ExposeHeaders, GetBucketCorsOutput,
    GetBucketCorsRequest, MaxAgeSeconds, PutBucketCorsRequest,
};
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::shape::{self, NoOutput};
use strongroom_aws::text::s3 as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::CorsRuleRecord;
use strongroom_core::unsealed::Core;

use super::bucket_operation::{change, refusal, targets};
use super::errors::s3_error;

/// Maximum number of rules of a bucket (S3 API, PutBucketCors).
pub(super) const RULES_MAX: usize = 100;
/// Maximum size of the rules of a bucket.
pub(super) const RULES_BYTES_MAX: usize = 64 << 10;
/// S3 API, CORSRule.
const ID_CHARACTERS_MAX: usize = 255;
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];

/// S3 API, PutBucketCors.
pub(crate) struct PutBucketCors;

impl Operation for PutBucketCors {
    type Input = PutBucketCorsRequest;
    type Output = NoOutput;

    fn targets(input: &PutBucketCorsRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    fn check(input: &PutBucketCorsRequest) -> Result<(), Refusal> {
        let rules = &input.cors_configuration.cors_rules;
        if rules.0.len() > RULES_MAX || shape::encode(rules).len() > RULES_BYTES_MAX {
            return Err(invalid(text::cors_too_large(RULES_MAX, RULES_BYTES_MAX)));
        }
        rules.0.iter().try_for_each(|rule| check(&to_record(rule)))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let rules = request.input().cors_configuration.cors_rules.0.iter();
        let rules = rules.map(to_record).collect();
        change(&request, |record| record.cors = Some(rules)).await
    }
}

/// S3 API, GetBucketCors.
pub(crate) struct GetBucketCors;

impl Operation for GetBucketCors {
    type Input = GetBucketCorsRequest;
    type Output = GetBucketCorsOutput;

    fn targets(input: &GetBucketCorsRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketCorsOutput, Failure> {
        let rules = request.bucket()?.record.cors.as_ref();
        let rules = rules.ok_or_else(|| refusal(Code::NoSuchCorsConfiguration))?;
        Ok(GetBucketCorsOutput {
            cors_rules: Some(CORSRules(rules.iter().map(to_api).collect())),
        })
    }
}

/// S3 API, DeleteBucketCors.
pub(crate) struct DeleteBucketCors;

impl Operation for DeleteBucketCors {
    type Input = DeleteBucketCorsRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteBucketCorsRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        change(&request, |record| record.cors = None).await
    }
}

/// Applies the first rule that matches `request`.
pub(super) fn evaluate(core: &Core, request: &MatchCors) -> Result<CorsMatch, Error> {
    let bucket = core.records.bucket(&request.bucket);
    let bucket = bucket.map_err(|failure| s3_error(&failure))?;
    let rules = bucket
        .as_ref()
        .and_then(|bucket| bucket.record.cors.as_ref());
    let rule = rules.into_iter().flatten().find(|rule| {
        rule.methods.contains(&request.method)
            && matches_any(&rule.origins, &request.origin)
            && request
                .headers
                .iter()
                .all(|name| matches_any(&rule.headers, name))
    });
    Ok(rule.map_or(CorsMatch::Forbidden, |rule| {
        CorsMatch::Allowed(response_headers(rule, request))
    }))
}

/// Origins and header names are both case-insensitive.
fn matches_any(patterns: &[String], value: &str) -> bool {
    patterns.iter().any(|pattern| {
        let Some((prefix, suffix)) = pattern.split_once('*') else {
            return pattern.eq_ignore_ascii_case(value);
        };
        let Some((start, rest)) = value.split_at_checked(prefix.len()) else {
            return false;
        };
        let end = rest.get(rest.len().saturating_sub(suffix.len())..);
        start.eq_ignore_ascii_case(prefix)
            && end.is_some_and(|end| end.eq_ignore_ascii_case(suffix))
    })
}

fn response_headers(rule: &CorsRuleRecord, request: &MatchCors) -> Vec<(String, String)> {
    let (origin, credentials) = match rule.origins.iter().any(|origin| origin == "*") {
        true => ("*", ""),
        false => (request.origin.as_str(), "true"),
    };
    let max_age = rule.max_age_seconds.map(|seconds| seconds.to_string());
    [
        ("allow-origin", origin.to_owned()),
        ("allow-credentials", credentials.to_owned()),
        ("allow-methods", rule.methods.join(", ")),
        ("allow-headers", request.headers.join(", ")),
        ("expose-headers", rule.exposed_headers.join(", ")),
        ("max-age", max_age.unwrap_or_default()),
    ]
    .into_iter()
    .filter(|(_, value)| !value.is_empty())
    .map(|(name, value)| (format!("access-control-{name}"), value))
    .collect()
}

fn check(rule: &CorsRuleRecord) -> Result<(), Refusal> {
    if let Some(id) = &rule.id
        && id.chars().count() > ID_CHARACTERS_MAX
    {
        let requirement = format!("can have at most {ID_CHARACTERS_MAX} characters");
        return Err(invalid(text::invalid_cors_value("ID", id, &requirement)));
    }
    if let Some(method) = rule
        .methods
        .iter()
        .find(|method| !METHODS.contains(&method.as_str()))
    {
        return Err(invalid(text::unsupported_cors_method(method)));
    }
    for (element, patterns) in [
        ("AllowedOrigin", &rule.origins),
        ("AllowedHeader", &rule.headers),
    ] {
        if let Some(pattern) = patterns.iter().find(|one| one.matches('*').count() > 1) {
            let requirement = "can not have more than one wildcard";
            return Err(invalid(text::invalid_cors_value(
                element,
                pattern,
                requirement,
            )));
        }
    }
    let is_invalid = |name: &&String| name.contains('*') || name.parse::<HeaderName>().is_err();
    if let Some(name) = rule.exposed_headers.iter().find(is_invalid) {
        let requirement = "must be one header name without wildcards";
        return Err(invalid(text::invalid_cors_value(
            "ExposeHeader",
            name,
            requirement,
        )));
    }
    Ok(())
}

fn invalid(message: String) -> Refusal {
    Refusal::new(Code::InvalidRequest, message)
}

fn to_record(rule: &CORSRule) -> CorsRuleRecord {
    fn strings<'v, T: 'v>(
        values: impl IntoIterator<Item = &'v T>,
        as_str: fn(&T) -> &str,
    ) -> Vec<String> {
        values.into_iter().map(as_str).map(str::to_owned).collect()
    }
    let headers = rule.allowed_headers.iter().flat_map(|list| &list.0);
    let exposed = rule.expose_headers.iter().flat_map(|list| &list.0);
    CorsRuleRecord {
        id: rule.id.as_ref().map(|id| id.as_str().to_owned()),
        origins: strings(&rule.allowed_origins.0, AllowedOrigin::as_str),
        methods: strings(&rule.allowed_methods.0, AllowedMethod::as_str),
        headers: strings(headers, AllowedHeader::as_str),
        exposed_headers: strings(exposed, ExposeHeader::as_str),
        max_age_seconds: rule.max_age_seconds.map(|MaxAgeSeconds(seconds)| seconds),
    }
}

fn to_api(rule: &CorsRuleRecord) -> CORSRule {
    fn list<T: From<String>>(values: &[String]) -> Vec<T> {
        values.iter().cloned().map(T::from).collect()
    }
    CORSRule {
        id: rule.id.as_deref().map(Into::into),
        allowed_headers: Some(AllowedHeaders(list(&rule.headers))),
        allowed_methods: AllowedMethods(list(&rule.methods)),
        allowed_origins: AllowedOrigins(list(&rule.origins)),
        expose_headers: Some(ExposeHeaders(list(&rule.exposed_headers))),
        max_age_seconds: rule.max_age_seconds.map(MaxAgeSeconds),
    }
}
