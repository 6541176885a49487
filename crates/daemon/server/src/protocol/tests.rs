use strongroom_aws::text;
use strongroom_core::failure::Failure;
use strongroom_core::operation::ErrorForm;
use strongroom_service_certificates::acm::acme;
use strongroom_workbench::causes::CAUSES;

use super::{Protocol, ReplyForm, Unanswered, unavailable};
use crate::services;

/// The names of internal errors at AWS, by service and protocol.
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
    ("acm-pca", Protocol::Json, "\"InternalFailure\""),
    ("acm", Protocol::Json, "InternalServerException"),
    ("tagging", Protocol::Json, "InternalServiceException"),
    ("tagging", Protocol::Cbor, "InternalServiceException"),
    ("strongroom", Protocol::Json, "InternalServiceException"),
];

/// Returns [`FORMS`], and a JSON entry for every other service. S3 has its own test.
fn forms() -> Vec<(&'static str, Protocol, &'static str)> {
    let mut forms = FORMS.to_vec();
    for service in services::services().filter(|service| service.name != "s3") {
        match service.errors {
            _ if FORMS.iter().any(|(name, ..)| *name == service.name) => {}
            ErrorForm::PlainWith(name) => forms.push((service.name, Protocol::Json, name)),
            _ => panic!("{service:?} does not name its internal error"),
        }
    }
    forms
}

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
    for (service, protocol, name) in forms() {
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
    for (service, protocol, _) in forms() {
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
