//! Reports the outcome of audited requests to the service, also when the client disconnects.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http::HeaderMap;
use strongroom_aws::s3::admission::{AUDITED_RESPONSE_HEADERS, Admitted, Outcome, ReportOutcome};
use strongroom_aws::s3::{Code, Error};
use tokio::runtime::Handle;

use crate::service::Service;

/// State of a running request that is needed when it ends.
#[derive(Default)]
pub(crate) struct Progress(Mutex<State>);

#[derive(Default)]
struct State {
    region: Option<String>,
    is_audited: bool,
    failed_deletions: BTreeMap<usize, Code>,
    response_headers: Vec<(String, String)>,
    announced: Option<HeaderMap>,
}

impl Progress {
    pub(crate) fn record_admission(&self, admitted: &Admitted) {
        let mut state = self.lock();
        state.region = Some(admitted.bucket.region.clone());
        state.is_audited |= admitted.is_audited;
    }

    /// Records the result for each object of DeleteObjects.
    pub(crate) fn record_deletions<T>(&self, results: &[Result<T, Error>]) {
        let results = results.iter().enumerate();
        let failed =
            results.filter_map(|(index, result)| Some((index, result.as_ref().err()?.code)));
        self.lock().failed_deletions = failed.collect();
    }

    /// Records the version and encryption of a write, if the request is audited.
    pub(crate) fn record_response(&self, headers: &HeaderMap) {
        let mut state = self.lock();
        if state.is_audited {
            let header = |name: &&str| {
                Some((
                    (*name).to_owned(),
                    headers.get(*name)?.to_str().ok()?.to_owned(),
                ))
            };
            state.response_headers = AUDITED_RESPONSE_HEADERS.iter().filter_map(header).collect();
        }
    }

    /// Lets the response [begin early](crate::keep_alive) with `headers`, which are those of a success.
    /// The request must be authorized.
    pub(crate) fn announce(&self, headers: HeaderMap) {
        self.lock().announced = Some(headers);
    }

    pub(crate) fn announced(&self) -> Option<HeaderMap> {
        self.lock().announced.clone()
    }

    /// Returns the bucket's Region if the request was admitted.
    pub(crate) fn region(&self) -> Option<String> {
        self.lock().region.clone()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reports an unknown outcome if it is dropped before [`OutcomeGuard::finish`].
pub(crate) struct OutcomeGuard<'r> {
    pub(crate) service: &'r Arc<Service>,
    pub(crate) request_id: &'r str,
    pub(crate) progress: &'r Progress,
}

impl OutcomeGuard<'_> {
    /// Returns once the service has recorded `outcome`, or at once if the request is not audited.
    pub(crate) async fn finish(self, outcome: Outcome) -> Result<(), Error> {
        let Some(report) = self.report(outcome) else {
            return Ok(());
        };
        // As a separate task, the report survives a client disconnect.
        strongroom_workers::spawn(report)
            .await
            .map_err(|_| Code::InternalError)?
    }

    fn report(&self, outcome: Outcome) -> Option<impl Future<Output = Result<(), Error>> + use<>> {
        let mut state = self.progress.lock();
        if !std::mem::take(&mut state.is_audited) {
            return None;
        }
        let report = ReportOutcome {
            request_id: self.request_id.to_owned(),
            outcome,
            response_headers: std::mem::take(&mut state.response_headers),
            failed_deletions: std::mem::take(&mut state.failed_deletions),
        };
        let service = Arc::clone(self.service);
        Some(async move { service.call(&report).await.map(drop) })
    }
}

impl Drop for OutcomeGuard<'_> {
    fn drop(&mut self) {
        if let Some(report) = self.report(Outcome::Unknown)
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(report);
        }
    }
}
