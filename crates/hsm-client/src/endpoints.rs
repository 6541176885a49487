//! In which order an application looks for an HSM of its cluster.

use std::path::Path;
use std::sync::Arc;

use crate::Endpoint;

#[cfg(test)]
mod tests;

/// How the names of sockets end.
const SOCKET: &str = "sock";

/// Every endpoint of `endpoints`: first the present one, where session objects are, then the others. Each process begins elsewhere, so that
/// they spread over the HSMs.
pub(crate) fn in_order(
    endpoints: &[Endpoint],
    present: Option<Arc<Endpoint>>,
) -> Vec<Arc<Endpoint>> {
    let mut all: Vec<_> = endpoints.iter().flat_map(each).map(Arc::new).collect();
    let count = all.len().max(1);
    let start = usize::try_from(std::process::id()).unwrap_or(0) % count;
    all.rotate_left(start);
    if let Some(present) = present {
        all.retain(|endpoint| *endpoint != present);
        all.insert(0, present);
    }
    all
}

/// The sockets of a folder, which are others when HSMs come and go; everything else is itself.
fn each(endpoint: &Endpoint) -> Vec<Endpoint> {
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
