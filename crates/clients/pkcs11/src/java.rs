//! The native half of the Java provider, whose other half is `java/src/strongroom/jce`.
//!
//! Each provider is a client with its own connections and login, apart from those of C_Initialize.
//! A request is a complete operation, so threads share no session, and nothing leaks if Java
//! abandons a cipher.
//!
//! A request is a client (u64), a [`Function`] and its arguments, in the HSM's wire format. Bulk
//! data travels beside it. A reply is a PKCS#11 return value (u64), followed by the result or, after
//! an error, by any detail in UTF-8.

mod client;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use cryptoki_sys::{CKR_ARGUMENTS_BAD, CKR_GENERAL_ERROR, CKR_OK, CKR_SLOT_ID_INVALID};
use strongroom_base::Secret;
use strongroom_hsm_client::{Cluster, Configuration};
use strongroom_key_protocol::wire::{Malformed, Reader, encode};

use self::client::{Client, Function};
use crate::error::Rv;
use crate::output::widen;
use crate::sync::lock;

/// The version of these messages, which the jar must share.
const VERSION: u8 = 1;

static CLIENTS: Mutex<BTreeMap<u64, Arc<Client>>> = Mutex::new(BTreeMap::new());
static NEXT_CLIENT: AtomicU64 = AtomicU64::new(1);

/// A return value, with the detail that only the library knows.
struct Failure {
    rv: Rv,
    detail: String,
}

impl Failure {
    fn configuration(detail: impl ToString) -> Self {
        Self {
            rv: Rv(CKR_GENERAL_ERROR),
            detail: detail.to_string(),
        }
    }
}

impl From<Rv> for Failure {
    fn from(rv: Rv) -> Self {
        let detail = String::new();
        Self { rv, detail }
    }
}

impl From<Malformed> for Rv {
    fn from(_: Malformed) -> Self {
        Self(CKR_ARGUMENTS_BAD)
    }
}

impl From<Malformed> for Failure {
    fn from(malformed: Malformed) -> Self {
        Rv::from(malformed).into()
    }
}

/// Executes a request and returns the reply.
pub(crate) fn respond(request: &[u8], data: &[u8]) -> Secret<Vec<u8>> {
    let (rv, body) = match execute(&mut Reader::new(request), data) {
        Ok(result) => (CKR_OK, result),
        Err(Failure { rv, detail }) => (rv.0, detail.into_bytes().into()),
    };
    [&widen(rv).to_be_bytes(), body.expose().as_slice()]
        .concat()
        .into()
}

fn execute(request: &mut Reader<'_>, data: &[u8]) -> Result<Secret<Vec<u8>>, Failure> {
    let (id, function): (u64, Function) = (request.field()?, request.field()?);
    if function == Function::Open {
        return open(request).map(|id| encode(&id).into());
    }
    let client = match function {
        Function::Close => lock(&CLIENTS).remove(&id),
        _ => lock(&CLIENTS).get(&id).cloned(),
    };
    let client = client.ok_or(Rv(CKR_SLOT_ID_INVALID))?;
    let result = client.execute(function, request, data);
    result.map_err(|rv| Failure {
        rv,
        detail: client.explain(rv).unwrap_or_default(),
    })
}

/// Creates a client without connecting, and returns its ID.
fn open(request: &mut Reader<'_>) -> Result<u64, Failure> {
    if request.field::<u8>()? != VERSION {
        return Err(Failure::configuration(
            "the jar and the library are of different versions; install both from one release",
        ));
    }
    let mut text = || str::from_utf8(request.field()?).map_err(|_| Malformed);
    let cluster = select_cluster(text()?, text()?)?;
    let client = Arc::new(Client::new(cluster)?);
    let id = NEXT_CLIENT.fetch_add(1, Ordering::Relaxed);
    lock(&CLIENTS).insert(id, client);
    Ok(id)
}

/// Returns the cluster with this name or ID, or that of slot 0 if `name` is empty. An empty
/// `toml` stands for the library's configuration file.
fn select_cluster(toml: &str, name: &str) -> Result<Cluster, Failure> {
    let path = Configuration::default_path();
    let configuration = match toml {
        "" => Configuration::read(&path),
        _ => Configuration::parse(Path::new("CloudHsmProviderConfig"), toml),
    };
    let mut clusters = configuration
        .map_err(Failure::configuration)?
        .clusters
        .into_iter();
    let found = clusters.find(|cluster| match name {
        "" => cluster.slot == 0,
        _ => cluster.name == name || cluster.id.as_deref() == Some(name),
    });
    found.ok_or_else(|| {
        let wanted = if name.is_empty() { "in slot 0" } else { name };
        Failure::configuration(format!(
            "{} lists no cluster {wanted}; add it with `strongroom cloudhsm configure add-cluster`, or name another in a CloudHsmProviderConfig",
            path.display()
        ))
    })
}

#[cfg(test)]
mod tests;
