//! JSON and CBOR errors of a service that originally used the Query protocol. The error's shape
//! name differs from its Query code, so a header carries that code (Smithy 2.0,
//! "aws.protocols#awsQueryCompatible").

use strongroom_aws::cbor;
use strongroom_aws::error::{self, Exception, KmsException, Origin, QueryException, Refusal};
use strongroom_aws::sigv4::CommonError;
use strongroom_aws::xml::QueryError;
use strongroom_core::operation::Service;

use super::{Protocol, Unanswered, in_query};

pub(super) const HEADER: &str = "x-amzn-query-error";

pub(super) struct Error {
    /// The value of `__type`.
    id: String,
    /// The error's code and status in the Query protocol.
    query: CommonError,
    message: String,
}

impl Error {
    /// Converts `unanswered`. `name_of` returns the shape name of an exception.
    pub(super) fn of(
        service: &Service,
        unanswered: &Unanswered,
        name_of: fn(QueryException) -> String,
    ) -> Self {
        if let Some((exception, message)) = of_protocol(unanswered) {
            return Self::without_query(exception, message);
        }
        let in_query = in_query(service, unanswered);
        let query = in_query.code();
        let id = match unanswered {
            Unanswered::Unauthenticated(failure) => failure.json().code.to_owned(),
            Unanswered::Common(error, _) => error.code.to_owned(),
            _ => match &in_query {
                QueryError::Refused(refusal) => name_of(refusal.query().0),
                _ => query.code.to_owned(),
            },
        };
        let message = in_query.message();
        Self { id, query, message }
    }

    fn without_query(exception: KmsException, message: String) -> Self {
        Self {
            id: exception.name().to_owned(),
            query: CommonError {
                code: exception.name(),
                status: exception.status(),
            },
            message,
        }
    }

    pub(super) fn status(&self) -> u16 {
        self.query.status
    }

    /// Returns the header with the Query code and the party at fault.
    pub(super) fn header(&self) -> (&'static str, String) {
        let fault = match self.status() {
            ..500 => "Sender",
            _ => "Receiver",
        };
        (HEADER, format!("{};{fault}", self.query.code))
    }

    pub(super) fn body(&self, protocol: Protocol) -> Vec<u8> {
        let message = Some(self.message.as_str()).filter(|text| !text.is_empty());
        match protocol {
            Protocol::Cbor => cbor::error(&self.id, message),
            Protocol::Json | Protocol::Query => error::body(&self.id, Origin::Modelled, message),
        }
    }
}

/// Returns the exception and message of a protocol error, for which Query has no code.
fn of_protocol(unanswered: &Unanswered) -> Option<(KmsException, String)> {
    let Refusal { exception, message } = refusal(unanswered)?;
    match exception {
        Exception::Kms(
            exception @ (KmsException::Serialization | KmsException::UnknownOperation),
        ) => Some((exception, message.unwrap_or_default())),
        _ => None,
    }
}

fn refusal(unanswered: &Unanswered) -> Option<Refusal> {
    match unanswered {
        Unanswered::Refused(refusal)
        | Unanswered::CallRefused(refusal)
        | Unanswered::CallDenied(refusal, _) => Some(refusal.clone()),
        Unanswered::Failed(failure) => Some(failure.refusal()),
        Unanswered::Unauthenticated(_)
        | Unanswered::NotForm(_)
        | Unanswered::UnknownAction(_)
        | Unanswered::Lost
        | Unanswered::ForLeader
        | Unanswered::Common(..) => None,
    }
}
