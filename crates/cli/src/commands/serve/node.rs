//! What `serve` needs when its data folder is a node of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;

use serde_json::json;
use strongroom_base::hex;
use strongroom_core::nodes::files::NodeFile;
use strongroom_core::nodes::{Handlers, NodeOptions};
use strongroom_crypto::digest::sha256;
use strongroom_server::server::renewal::Renewal;
use strongroom_store::{Folder, FolderDraft, Kind, read_file};
use strongroom_store_etcd::Etcd;

use crate::config::Config;
use crate::config::cluster;
use crate::joining::credential::Credential;
use crate::joining::{self, JoinPort};
use crate::{BoxError, data_folder, ports, supervision};

/// The longest file whose content is compared between nodes.
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// With `[cluster.join]`, opens the join port, and fills an empty data folder from an invitation.
pub(super) async fn join(config: &Config) -> Result<Option<JoinPort>, BoxError> {
    let (Some(cluster), Some(table)) = (&config.cluster, join_table(config)) else {
        return Ok(None);
    };
    let port = JoinPort::bind(table, cluster.identity()?.name).await?;
    let explain = |error| data_folder::explain(&config.data, &error);
    if FolderDraft::can_begin(&config.data).map_err(explain)? {
        // A folder that cannot be written is reported before any node is asked.
        drop(FolderDraft::begin(&config.data).map_err(explain)?);
        // The wait has no limit, and the other nodes may be started after this one.
        supervision::notify_ready();
        joining::join(config, table, &port).await;
    }
    Ok(Some(port))
}

/// Returns what reports a join credential that has become unusable.
pub(super) fn credential_report(config: &Config) -> Option<Renewal> {
    let file = join_table(config)?.credential_file.clone();
    let files = vec![file.clone()];
    let read = move || {
        Credential::read(&file)
            .map(drop)
            .map_err(|it| it.to_string())
    };
    Some(Renewal::new(files, Box::new(read)))
}

fn join_table(config: &Config) -> Option<&cluster::JoinTable> {
    config.cluster.as_ref()?.join.as_ref()
}

/// Returns how the server takes part in its cluster, or `None` for a single server.
pub(super) fn options(config: &Config) -> Result<Option<NodeOptions>, BoxError> {
    let Some(file) = node_file(config)? else {
        return Ok(None);
    };
    let cluster = cluster::required(config.cluster.as_ref())?;
    let identity = cluster.identity()?;
    let listener = TcpListener::bind(cluster.listen);
    Ok(Some(NodeOptions {
        name: identity.name,
        address: identity.address,
        zone: identity.zone,
        lease: cluster.lease(),
        boot_id: crate::config::cluster::identity::boot_id()?,
        serves_without_store: cluster.serve_without_etcd.unwrap_or(true),
        copies_audit_log: cluster.copy_audit_log.unwrap_or(true),
        listener: listener
            .map_err(|it| format!("[cluster] listen: {}", ports::explain(cluster.listen, &it)))?,
        shared: Arc::new(
            cluster
                .connect_to(&file, &config.data)
                .inspect(Etcd::start_survey)?,
        ),
        settings: Box::new(settings(config)),
        handlers: Handlers::default(),
        file,
    }))
}

/// Checks what [`join`] reads, and returns whether it would wait for an invitation.
pub(crate) fn will_join(config: &Config) -> Result<bool, BoxError> {
    let Some(table) = join_table(config) else {
        return Ok(false);
    };
    Credential::read(&table.credential_file)?;
    FolderDraft::can_begin(&config.data).map_err(|error| data_folder::explain(&config.data, &error))
}

/// Checks the files that [`options`] reads. etcd is not contacted.
pub(crate) fn check(config: &Config) -> Result<(), BoxError> {
    if let Some(file) = node_file(config)? {
        cluster::required(config.cluster.as_ref())?.connect_to(&file, &config.data)?;
    }
    Ok(())
}

/// The folder and the configuration must agree, so that a node never serves its copy alone by
/// mistake.
fn node_file(config: &Config) -> Result<Option<NodeFile>, BoxError> {
    let read = NodeFile::read(&config.data);
    if config.cluster.is_none() && matches!(read, Ok(None)) {
        return Ok(None);
    }
    // It explains a missing or unreadable folder better than the file's error does.
    Folder::check(&config.data, Kind::Server)
        .map_err(|error| data_folder::explain(&config.data, &error))?;
    let Some(file) = read? else {
        return Err(
            "the configuration has a [cluster] table, but the data folder belongs to a single \
             server; remove the table, or run `strongroom move --to etcd://…`"
                .into(),
        );
    };
    Ok(Some(file))
}

/// Returns what computes the digests of the settings that change how requests are decided.
fn settings(config: &Config) -> impl Fn() -> BTreeMap<String, String> + use<> {
    let mut services: Vec<_> = config.service.iter().map(|it| &it.principal).collect();
    services.sort();
    let mut functions: Vec<_> = config.rotation.iter().map(|it| &it.function).collect();
    functions.sort();
    let mut topics: Vec<_> = config.webhook.iter().map(|it| it.fingerprint()).collect();
    topics.sort();
    let endpoints = config.xks_endpoint.iter();
    let endpoints: BTreeMap<_, _> = endpoints
        .map(|it| (&it.uri, &it.vpc_endpoint_service))
        .collect();
    let fixed = [
        ("[audit] strict", json!(config.audit.strict)),
        ("[delivery]", json!(config.delivery.is_some())),
        ("[quotas]", json!(config.quotas)),
        ("[tls]", json!(config.tls.is_some())),
        ("[[rotation]]", json!(functions)),
        ("[[service]]", json!(services)),
        ("[[webhook]]", json!(topics)),
        ("[[xks_endpoint]]", json!(endpoints)),
    ];
    let tokens = config.token.iter();
    let tokens: BTreeMap<_, _> = tokens
        .map(|token| (&token.cluster_id, &token.account))
        .collect();
    // Left out if there are none, as in version 0.7.0, whose nodes would otherwise seem to differ.
    let tokens = (!tokens.is_empty()).then(|| ("[[token]]", json!(tokens)));
    let console = config.console.iter();
    let readers = BTreeSet::from_iter(console.flat_map(|table| &table.status_accounts));
    let readers = (!readers.is_empty()).then(|| ("[console] status_accounts", json!(readers)));
    let console = config.console.iter();
    let standbys = BTreeSet::from_iter(console.flat_map(|table| &table.standby_metrics));
    let standbys = (!standbys.is_empty()).then(|| ("[console] standby_metrics", json!(standbys)));
    let backup = config.backup.as_ref().map(|_| ("[backup]", json!(true)));
    let providers = config.oidc.iter();
    let providers =
        providers.map(|it| (it.issuer.clone(), (it.audiences.clone(), it.keys.clone())));
    let providers: BTreeMap<_, _> = providers.collect();
    let roots = config.attestation_roots.clone();
    let credential = join_table(config).map(|table| table.credential_file.clone());
    move || {
        let id = |file| json!(Credential::read(file).ok().map(|it| it.id()));
        let credential = credential
            .as_deref()
            .map(|it| ("[cluster.join] credential_file", id(it)));
        let providers = providers.iter();
        let providers =
            providers.map(|(issuer, it)| json!([issuer, it.0, it.1.as_deref().and_then(content)]));
        let from_files = [
            ("[[oidc]]", providers.collect()),
            ("attestation_roots", json!(roots.as_deref().map(content))),
        ];
        let all = fixed
            .iter()
            .chain(&tokens)
            .chain(&readers)
            .chain(&standbys)
            .chain(&backup)
            .chain(&credential)
            .chain(&from_files);
        all.map(|(name, value)| ((*name).to_owned(), digest(value.to_string().as_bytes())))
            .collect()
    }
}

fn content(path: &Path) -> Option<String> {
    Some(digest(&read_file(path, FILE_BYTES_MAX).ok()??))
}

fn digest(bytes: &[u8]) -> String {
    hex::encode(&sha256(&[bytes]))
}
