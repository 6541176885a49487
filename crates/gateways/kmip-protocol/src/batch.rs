//! Runs the items of one request in order, and collects their results.

use std::collections::VecDeque;

use strongroom_aws::kmip::UniqueIdentifier;
use strongroom_base::{Secret, UnixMillis};

use crate::failure::{Failure, Reason};
use crate::message::{self, ENVELOPE_BYTES, Rejection, Request, RequestItem};
use crate::operation::Operation;
use crate::ttlv::{Structure, Writer};
use crate::version::Version;
use crate::{discovery, payload};

/// The size of the largest response, unless the client sets a lower limit.
pub const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// A request in progress. Alternate [`Self::next_call`] and [`Self::complete`] until no call is left.
pub struct Batch<'m> {
    pending: VecDeque<RequestItem<'m>>,
    continues_after_failure: bool,
    response_bytes_max: usize,
    /// §4: the object of items that have no Unique Identifier.
    placeholder: Option<UniqueIdentifier>,
    results: Writer,
    result_count: i32,
    failures: Vec<(u32, Failure)>,
}

/// A batch item that the service must perform.
pub struct Call<'m> {
    /// The operation.
    pub operation: Operation,
    /// Its input, in JSON.
    pub input: Secret<Vec<u8>>,
    item: RequestItem<'m>,
    payload: Structure<'m>,
}

enum Step<'m> {
    Answered(Writer),
    Call(Call<'m>),
}

impl<'m> Batch<'m> {
    /// Parses a request.
    ///
    /// # Errors
    /// Its encoding or its header is invalid. An invalid payload fails only its own item.
    pub fn parse(message: &'m [u8]) -> Result<Self, Rejection> {
        let request = Request::parse(message)?;
        Ok(Self {
            pending: request.items.into(),
            continues_after_failure: request.continues_after_failure,
            response_bytes_max: request
                .maximum_response_size
                .unwrap_or(usize::MAX)
                .min(RESPONSE_BYTES_MAX),
            placeholder: None,
            results: Writer::new(request.version),
            result_count: 0,
            failures: Vec::new(),
        })
    }

    /// Returns the version of the response.
    pub fn version(&self) -> Version {
        self.results.version()
    }

    /// Answers items until one needs the service.
    pub fn next_call(&mut self) -> Option<Call<'m>> {
        while let Some(item) = self.pending.pop_front() {
            match self.begin(item) {
                Ok(Step::Call(call)) => return Some(call),
                Ok(Step::Answered(payload)) => self.record(item, Ok(payload)),
                Err(failure) => self.record(item, Err(failure)),
            }
        }
        None
    }

    /// Records the service's JSON output for `call`, or its error.
    pub fn complete(&mut self, call: Call<'m>, output: Result<&[u8], Failure>) {
        let mut out = Writer::new(self.version());
        let written = output.and_then(|output| {
            payload::write(
                &mut out,
                call.operation,
                call.payload,
                output,
                &mut self.placeholder,
            )
        });
        self.record(call.item, written.map(|()| out));
    }

    /// Returns whether any of the remaining items is an operation on objects.
    pub fn needs_service(&self) -> bool {
        self.pending
            .iter()
            .any(|item| Operation::of(self.version()).any(|known| known as u32 == item.operation))
    }

    /// Fails the next item, and those after it if the client has asked to continue after a failure.
    pub fn abort(&mut self, failure: &Failure) {
        while let Some(item) = self.pending.pop_front() {
            self.record(item, Err(failure.clone()));
        }
    }

    /// Returns the failed items, with the numbers of their operations.
    pub fn failures(&self) -> &[(u32, Failure)] {
        &self.failures
    }

    /// Returns the response.
    pub fn finish(self, now: UnixMillis) -> Writer {
        message::response(now, self.result_count, &self.results)
    }

    fn begin(&self, item: RequestItem<'m>) -> Result<Step<'m>, Failure> {
        let (version, number) = (self.version(), item.operation);
        if let Some(operation) = Operation::of(version).find(|known| *known as u32 == number) {
            let payload = item.payload()?;
            let input = payload::read(operation, payload, self.placeholder.as_ref())?.into();
            return Ok(Step::Call(Call {
                operation,
                input,
                item,
                payload,
            }));
        }
        match number {
            discovery::QUERY => discovery::query(version, item.payload()?).map(Step::Answered),
            discovery::DISCOVER_VERSIONS => {
                discovery::versions(version, item.payload()?).map(Step::Answered)
            }
            _ => Err(Reason::OPERATION_NOT_SUPPORTED.because(format!(
                "operation {number:#04X} is not supported in KMIP {version}"
            ))),
        }
    }

    fn record(&mut self, item: RequestItem<'m>, mut result: Result<Writer, Failure>) {
        let mut response = item.response(self.version(), &result);
        let size = ENVELOPE_BYTES + self.results.as_bytes().len() + response.as_bytes().len();
        let limit = self.response_bytes_max;
        if size > limit && result.is_ok() {
            let message = format!("the operation ran, but the response exceeds {limit} bytes");
            result = Err(Reason::RESPONSE_TOO_LARGE.because(message));
            response = item.response(self.version(), &result);
        }
        self.results.append(&response);
        self.result_count += 1;
        let Err(failure) = result else { return };
        self.failures.push((item.operation, failure));
        if size > limit || !self.continues_after_failure {
            self.pending.clear();
        }
        // If this item should have selected an object, later ones must not use the previous object.
        let selects = [
            Operation::Create,
            Operation::CreateKeyPair,
            Operation::Register,
            Operation::Locate,
        ];
        let known = Operation::ALL
            .into_iter()
            .find(|known| *known as u32 == item.operation);
        if known.is_none_or(|operation| selects.contains(&operation)) {
            self.placeholder = None;
        }
    }
}
