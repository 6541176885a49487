//! Requests the next files of a journal while its reader is busy with the current one.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use http::Method;
use http::header::CONTENT_LENGTH;
use tokio::task::JoinHandle;

use super::download::Download;
use super::exchange::{CONNECTIONS_MAX, Request, Response, Store};

/// Limits the files under way, if they are as large as the last one.
const AHEAD_BYTES_MAX: usize = 4 << 20;
/// The window grows by this many files with each one after the first, so a standby that polls for
/// one file requests no others.
const WINDOW_STEP: usize = 2;

/// Reads the numbered objects whose paths `P` returns.
pub(super) struct ReadAhead<P> {
    store: Arc<Store>,
    path_of: P,
    /// The number after the last one that was read, and the first of `pending`.
    next: Option<u64>,
    pending: VecDeque<Pending>,
    window: usize,
}

/// A request that is cancelled when it is dropped.
struct Pending(JoinHandle<io::Result<Response>>);

impl<P: Fn(u64) -> String> ReadAhead<P> {
    pub(super) fn new(store: &Arc<Store>, path_of: P) -> Self {
        Self {
            store: Arc::clone(store),
            path_of,
            next: None,
            pending: VecDeque::new(),
            window: 0,
        }
    }

    pub(super) fn read(&mut self, number: u64) -> io::Result<Download> {
        let runtime = self.store.runtime()?;
        let request = |number| Request::new(Method::GET, (self.path_of)(number));
        let is_next = self.next.take() == Some(number);
        let early = self.pending.pop_front().filter(|_| is_next);
        let response = match early.map(|mut pending| runtime.block_on(&mut pending.0)) {
            Some(Ok(Ok(response))) => response,
            // INVARIANT: only a new request reports a file as missing, because it may have been
            // written since the early one.
            _ => {
                self.pending.clear();
                self.window = 0;
                self.store.send(request(number))?
            }
        };
        if is_next {
            self.window = (self.window + WINDOW_STEP).min(window_max(&response));
        }
        self.next = number.checked_add(1);
        let later = (number..=u64::MAX).skip(1).take(self.window);
        for number in later.skip(self.pending.len()) {
            let reading = Arc::clone(&self.store).complete(request(number));
            self.pending.push_back(Pending(runtime.spawn(reading)));
        }
        Ok(Download::new(&self.store, (self.path_of)(number), response))
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn window_max(last: &Response) -> usize {
    let stated = last
        .headers
        .get(CONTENT_LENGTH)
        .and_then(|length| length.to_str().ok()?.parse().ok());
    let length = stated.unwrap_or(last.received.len());
    (AHEAD_BYTES_MAX / length.max(1)).clamp(1, CONNECTIONS_MAX)
}
