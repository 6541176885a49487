use strongroom_aws::text;
use strongroom_core::failure::Failure;
use strongroom_service_certificates::acm::acme;
use strongroom_workbench::causes::CAUSES;

use super::{Protocol, ReplyForm, Unanswered, unavailable};
use crate::services;

/// Each protocol of each service, with the name of its internal error. S3 has its own test.
const FORMS: &[(&str, Protocol, &str)] = &[
    ("kms", Protocol::Json, "\"KMSInternalException\""),
    ("iam", Protocol::Query, ">ServiceFailure<"),
    ("sts", Protocol::Query, ">InternalFailure<"),
    ("cloudtrail", Protocol::Json, "\"InternalFailure\""),
    ("monitoring", Protocol::Query, ">InternalServiceError<"),
    ("monitoring", Protocol::Json, "#InternalServiceFault"),
    ("monitoring", Protocol::Cbor, "#InternalServiceFault"),
    (
        "cloudhsm",
        Protocol::Json,
        "CloudHsmInternalFailureException",
    ),
    ("secretsmanager", Protocol::Json, "\"InternalServiceError\""),
    ("kmip", Protocol::Json, "\"InternalFailure\""),
    ("acm-pca", Protocol::Json, "\"InternalFailure\""),
    ("acm", Protocol::Json, "InternalServerException"),
    ("tagging", Protocol::Json, "InternalServiceException"),
    ("tagging", Protocol::Cbor, "InternalServiceException"),
    ("strongroom", Protocol::Json, "InternalServiceException"),
];

fn check(service: &str, protocol: Protocol, error: Unanswered, status: u16, words: [&str; 2]) {
    let service = services::service(|known| known.name == service).unwrap();
    let reply = ReplyForm { protocol, service }.reply(Err(error), String::new());
    let body = String::from_utf8_lossy(&reply.body);
    assert_eq!(reply.status, status, "{service:?}: {body}");
    assert!(
        words.iter().all(|words| body.contains(words)),
        "{service:?}: {body}"
    );
}

#[test]
fn every_service_names_the_cause_of_an_internal_error() {
    for service in services::services().filter(|service| service.name != "s3") {
        assert!(
            FORMS.iter().any(|(name, ..)| *name == service.name),
            "{service:?}"
        );
    }
    for &(service, protocol, name) in FORMS {
        for &(cause, words) in CAUSES {
            let failure = Failure::from(cause);
            for error in [
                Unanswered::CallRefused(failure.refusal()),
                Unanswered::Failed(failure),
            ] {
                check(service, protocol, error, 500, [name, words]);
            }
        }
    }
}

#[test]
fn every_service_says_why_it_is_unavailable() {
    for &(service, protocol, _) in FORMS {
        for reason in [text::SEALED, text::NO_LEASE, text::NO_LEADER] {
            check(
                service,
                protocol,
                unavailable(reason),
                503,
                ["ServiceUnavailable", reason],
            );
        }
    }
}

#[test]
fn acme_names_the_cause_of_an_internal_error() {
    for &(cause, words) in CAUSES {
        let acme::Response { status, body, .. } = acme::Error::from(Failure::from(cause)).into();
        assert_eq!(status, 500);
        assert!(
            body.contains("serverInternal") && body.contains(words),
            "{body}"
        );
    }
}
