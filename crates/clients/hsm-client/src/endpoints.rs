//! The order in which a client tries the HSMs of a cluster.

use std::path::Path;
use std::sync::Arc;

use crate::Endpoint;

#[cfg(test)]
mod tests;

/// The file extension of sockets.
const SOCKET: &str = "sock";
/// Process IDs on Windows are multiples of four, which would not spread clients over two HSMs.
const PROCESS_ID_STEP: u32 = if cfg!(windows) { 4 } else { 1 };

/// Returns all endpoints, starting with `current`, which holds the session objects. Each process
/// rotates the others differently, which spreads clients over the HSMs.
pub(crate) fn in_order(
    endpoints: &[Endpoint],
    current: Option<Arc<Endpoint>>,
) -> Vec<Arc<Endpoint>> {
    let mut all: Vec<_> = endpoints.iter().flat_map(expand).map(Arc::new).collect();
    let count = all.len().max(1);
    let start = usize::try_from(std::process::id() / PROCESS_ID_STEP).unwrap_or(0) % count;
    all.rotate_left(start);
    if let Some(current) = current {
        all.retain(|endpoint| *endpoint != current);
        all.insert(0, current);
    }
    all
}

/// Expands a folder to the sockets that it contains now. Other endpoints are returned unchanged.
fn expand(endpoint: &Endpoint) -> Vec<Endpoint> {
    match endpoint {
        Endpoint::Socket(path) if path.is_dir() => sockets(path),
        endpoint => vec![endpoint.clone()],
    }
}

fn sockets(folder: &Path) -> Vec<Endpoint> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path());
    let mut sockets: Vec<_> = paths
        .filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == SOCKET)
        })
        .collect();
    sockets.sort();
    sockets.into_iter().map(Endpoint::Socket).collect()
}
