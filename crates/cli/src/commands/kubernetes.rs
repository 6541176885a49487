//! `strongroom kubernetes`: the KMS v2 plugin, beside a Kubernetes API server. It needs credentials
//! for the KMS API, and no access to a server's data.

use std::fs::DirBuilder;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{Resource, Rlimit, setrlimit};
use strongroom_base::id::{AccountId, KeyId, Region};
use strongroom_kubernetes::{Keys, NewClient, Plugin};
use strongroom_policy::Arn;
use strongroom_server::http::service_sockets::{self, Reach};
use tokio::net::UnixListener;
use tracing::Level;

use crate::api_client::Api;
use crate::config::forward_proxy::ProxyArguments;
use crate::envelope::{Pair, context, pair};
use crate::input::identifier;
use crate::{BoxError, output, server, supervision};

const GROUP_MAY_ENTER: u32 = 0o010;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The ARN of the symmetric key to encrypt with
    #[arg(long, value_name = "ARN", value_parser = key_arn)]
    key: KeyArn,
    /// The ARN of an earlier key, used only to decrypt; may be repeated
    #[arg(long, value_name = "ARN", value_parser = key_arn)]
    previous_key: Vec<KeyArn>,
    /// The Unix socket to listen on. Its folder must have mode 0700, and is created if it is missing
    #[arg(long, value_name = "PATH")]
    socket: PathBuf,
    /// Let the group of the socket's folder connect too; the folder must have mode 2750
    #[arg(long)]
    socket_group: bool,
    /// An encryption context pair, such as cluster=blue, which must never change; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    context: Vec<Pair>,
    /// How often to check that the key works, and whether it was rotated
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=3600))]
    probe_interval: u64,
    #[command(flatten)]
    api: Api,
    #[command(flatten)]
    proxy: ProxyArguments,
    /// The log format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: server::LogFormat,
}

#[derive(Clone)]
struct KeyArn {
    text: String,
    region: Region,
}

/// An alias is rejected because moving it would make the existing Secrets unreadable.
fn key_arn(text: &str) -> Result<KeyArn, &'static str> {
    let text = identifier(text)?;
    let region = text.parse().ok().and_then(|arn| region_of_key(&arn));
    let region = region.ok_or(
        "expected a key ARN, not a key ID or an alias; `strongroom key describe KEY` shows it",
    )?;
    // The plugin compares it with the ARN in responses.
    let text = text.to_ascii_lowercase();
    Ok(KeyArn { text, region })
}

fn region_of_key(arn: &Arn) -> Option<Region> {
    arn.account().parse::<AccountId>().ok()?;
    arn.resource().strip_prefix("key/")?.parse::<KeyId>().ok()?;
    arn.region().parse().ok().filter(|_| arn.service() == "kms")
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    server::forbid_dumps()?;
    let (key, previous) = (&arguments.key, &arguments.previous_key);
    if let Some(other) = previous.iter().find(|other| other.region != key.region) {
        let text = format!(
            "--previous-key {} is not in the Region of --key",
            other.text
        );
        return Err(text.into());
    }
    let keys = Keys {
        current: key.text.clone(),
        previous: previous.iter().map(|key| key.text.clone()).collect(),
        context: context(&arguments.context)?,
    };
    server::start_logging(arguments.log_format, Level::INFO);
    arguments.proxy.apply()?;
    let new_client = Box::new(arguments.api.clients(&key.region)?);
    if let Err(error) = lock_memory() {
        tracing::warn!(%error, "cannot lock memory, so seeds may reach swap; set RLIMIT_MEMLOCK to unlimited");
    }
    server::block_on(serve(arguments, keys, new_client))
}

/// Needs an unlimited RLIMIT_MEMLOCK: under any other, allocations would fail at the limit.
fn lock_memory() -> rustix::io::Result<()> {
    let unlimited = Rlimit {
        current: None,
        maximum: None,
    };
    setrlimit(Resource::Memlock, unlimited)?;
    mlockall(MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT)
}

async fn serve(arguments: &Arguments, keys: Keys, new_client: NewClient) -> Result<(), BoxError> {
    let mut stop = pin!(server::told_to_end()?);
    // There is nothing to reload, and the default action would end the plugin.
    drop(supervision::reload_requests()?);
    let path = std::path::absolute(&arguments.socket)?;
    let reach = match arguments.socket_group {
        true => Reach::Group,
        false => Reach::Owner,
    };
    let listener = listen(&path, reach);
    let listener = listener.map_err(|error| format!("the socket {}: {error}", path.display()))?;
    // The start of Kubernetes must not wait for the KMS.
    supervision::notify_ready();
    let interval = Duration::from_secs(arguments.probe_interval);
    let plugin = tokio::select! {
        plugin = Plugin::start(keys, new_client, interval) => plugin,
        () = &mut stop => return Ok(()),
    };
    let version = env!("CARGO_PKG_VERSION");
    let greeting = format!(
        "Strongroom {version} for Kubernetes at unix://{}\n",
        path.display()
    );
    if let Err(error) = output::print(&greeting) {
        tracing::warn!(%error, "cannot write to standard output");
    }
    // The socket file stays: a successor may already have replaced it.
    strongroom_kubernetes::serve(plugin, listener, stop).await;
    Ok(())
}

fn listen(path: &Path, reach: Reach) -> io::Result<UnixListener> {
    // A folder for a group needs an administrator, who chooses the group.
    if let (Some(folder), Reach::Owner) = (path.parent(), reach)
        && let Err(error) = DirBuilder::new().mode(0o700).create(folder)
        && error.kind() != ErrorKind::AlreadyExists
    {
        return Err(error);
    }
    if let (Some(folder), Reach::Group) = (path.parent(), reach)
        && folder.metadata()?.mode() & GROUP_MAY_ENTER == 0
    {
        let text = "the group cannot enter its folder, which must have mode 2750";
        return Err(io::Error::new(ErrorKind::PermissionDenied, text));
    }
    service_sockets::listen(path, reach)
}
