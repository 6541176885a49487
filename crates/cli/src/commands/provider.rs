//! `strongroom provider`: the identity providers in the store, which all nodes and accounts share.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;
use strongroom_admin::providers::{
    Effect, KEY_SET_BYTES_MAX, ListedProvider, NewProvider, SessionsEnded,
};
use strongroom_admin::socket::request;
use strongroom_base::saved;

use crate::confirmation::Confirmation;
use crate::operator::Server;
use crate::table::{printable, table};
use crate::{BoxError, files, input, json, output};

const GITHUB: &str = "https://token.actions.githubusercontent.com";
const CLONE: &str = "If this is another cluster, such as a clone, each can assume the other's roles: \
                     give it an issuer and signing keys of its own, and add it under that issuer. Then \
                     repeat this command for the original cluster with --trust-unrelated-keys.";
const FORMER_SESSIONS: &str = "Open sessions stay valid. If a former key has leaked or belongs to \
                               another cluster, end them: run `strongroom provider remove`, and add \
                               the provider again with its audiences.";
const REMOVAL: Confirmation = Confirmation {
    warning: "This ends the sessions of its pods and jobs, and none can sign in afterwards, in any account.",
    question: "Remove it?",
    declined: "the provider was not removed",
    action: "remove it",
};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Trust a cluster or another provider, or renew its keys, and print its issuer
    ///
    /// By default, the command reads a cluster's issuer and public keys with kubectl. It refuses a
    /// cluster whose issuer another one already has. The change applies at once, on all nodes.
    Add(Add),
    /// List the providers, including those of the configuration
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Stop trusting a provider that was added, and end its sessions
    Remove(Remove),
}

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("named").args(["github", "issuer"]).conflicts_with("context")))]
struct Add {
    /// The context of kubectl [default: the current one]
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Trust GitHub Actions instead of a cluster
    #[arg(long)]
    github: bool,
    /// Trust this issuer instead of calling kubectl; without --keys, the server fetches its keys
    #[arg(long, value_name = "URL", value_parser = input::identifier)]
    issuer: Option<String>,
    /// The issuer's keys, as from `kubectl get --raw /openid/v1/jwks`, or - for standard input
    #[arg(long, value_name = "FILE", requires = "named")]
    keys: Option<PathBuf>,
    /// The issuer's metadata, if it is not at ISSUER/.well-known/openid-configuration
    #[arg(long, value_name = "URL", value_parser = input::identifier, requires = "named", conflicts_with = "keys")]
    discovery_url: Option<String>,
    /// An audience of its tokens; may be repeated [default: the former ones, or sts.amazonaws.com]
    #[arg(long, value_name = "NAME", value_parser = input::identifier)]
    audience: Vec<String>,
    /// Confirm that this is the trusted provider, although it lacks former keys or audiences
    #[arg(long)]
    replace: bool,
    /// Replace its keys although it has none of the former ones, and end its sessions
    ///
    /// If the keys belong to another cluster, the pods of that cluster get all roles of this one.
    #[arg(long)]
    trust_unrelated_keys: bool,
    #[command(flatten)]
    server: Server,
}

#[derive(clap::Args)]
struct Remove {
    /// The issuer, from `strongroom provider list`
    #[arg(value_parser = input::identifier)]
    issuer: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    server: Server,
}

#[derive(Deserialize)]
struct Metadata {
    issuer: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::Add(arguments) => add(arguments),
        Action::List { json, server } => print(&list(server)?, *json),
        Action::Remove(arguments) => remove(arguments),
    }
}

fn add(arguments: &Add) -> Result<(), BoxError> {
    let named = arguments.issuer.as_deref();
    let (issuer, keys) = match named.or(arguments.github.then_some(GITHUB)) {
        Some(issuer) => {
            let keys = arguments.keys.as_deref().map(read_keys).transpose()?;
            (issuer.to_owned(), keys)
        }
        None => {
            let context = arguments.context.as_deref();
            let metadata = kubectl(context, "/.well-known/openid-configuration")?;
            let Metadata { issuer } = serde_json::from_str(&metadata).map_err(|error| {
                format!("the cluster's OpenID metadata cannot be read: {error}")
            })?;
            (issuer, Some(kubectl(context, "/openid/v1/jwks")?))
        }
    };
    let next = next_step(&issuer, keys.is_some());
    let question = request::AddProvider(NewProvider {
        issuer: issuer.clone(),
        audiences: arguments.audience.clone(),
        keys,
        discovery_url: arguments.discovery_url.clone(),
        replaces: arguments.replace,
        trusts_unrelated_keys: arguments.trust_unrelated_keys,
    });
    let trusted = arguments.server.ask(question)?;
    for other in &trusted.shares_keys_with {
        output::note(&format!(
            "strongroom: warning: these keys are also trusted for {other}, so each can assume the \
             other's roles\n  if that is another cluster, give each its own signing keys, and run \
             this command with --trust-unrelated-keys for each that is trusted with keys that are not its own"
        ));
    }
    output::note(&match trusted.effect {
        Effect::Added => format!("Added the provider. {next}"),
        Effect::Renewed if arguments.trust_unrelated_keys => {
            "Renewed the provider's keys and audiences.".to_owned()
        }
        Effect::Renewed => format!("Renewed the provider's keys and audiences. {CLONE}"),
        Effect::Unchanged => {
            format!("A provider with this issuer and these keys is already trusted. {CLONE}")
        }
    });
    if trusted.effect == Effect::Renewed {
        if arguments.trust_unrelated_keys {
            report_sessions(trusted.ended);
        } else if arguments.replace {
            output::note(FORMER_SESSIONS);
        }
    }
    Ok(output::print(&format!("{issuer}\n"))?)
}

fn next_step(issuer: &str, has_fixed_keys: bool) -> String {
    let renewal = match has_fixed_keys {
        true => "Repeat this command when its signing keys change. ",
        false => "",
    };
    let trust = match issuer {
        GITHUB => "--github OWNER@ID/NAME@ID --branch main".to_owned(),
        _ => format!("--kubernetes NAMESPACE/ACCOUNT --provider {issuer}"),
    };
    format!("{renewal}Next, create a role:\n  strongroom role add NAME {trust}")
}

fn list(server: &Server) -> Result<Vec<ListedProvider>, BoxError> {
    Ok(server.ask(request::ListProviders {})?.providers)
}

fn print(providers: &[ListedProvider], is_json: bool) -> Result<(), BoxError> {
    if is_json {
        return Ok(json::print(&serde_json::to_value(providers)?)?);
    }
    let rows = providers.iter().map(|provider| {
        let keys = match provider.is_fetched {
            true => "fetched".to_owned(),
            false => provider.keys.to_string(),
        };
        let source = match provider.is_configured {
            true => "configuration",
            false => "provider add",
        };
        let audiences = provider.audiences.join(", ");
        [provider.issuer.clone(), audiences, keys, source.to_owned()]
    });
    let titles = ["ISSUER", "AUDIENCES", "KEYS", "SOURCE"];
    Ok(output::print(&table(titles, &Vec::from_iter(rows)))?)
}

fn remove(
    Remove {
        issuer,
        yes,
        server,
    }: &Remove,
) -> Result<(), BoxError> {
    // Roles and IAM name a provider without its scheme.
    let issuer = format!("https://{}", issuer.trim_start_matches("https://"));
    let mut entries = list(server)?;
    entries.retain(|provider| provider.issuer == issuer);
    // The server refuses a configured provider, and says why.
    let is_only_configured = matches!(entries.as_slice(), [only] if only.is_configured);
    if !yes && !is_only_configured {
        // With --yes, the server also removes a damaged provider, which it cannot list.
        if entries.is_empty() {
            return Err("no provider has this issuer; see `strongroom provider list`".into());
        }
        REMOVAL.require()?;
    }
    let question = request::RemoveProvider {
        issuer: issuer.clone(),
    };
    let ended = server.ask(question)?;
    let data = server.data()?;
    output::note(&printable(&format!(
        "Removed {issuer} from the server of {}.",
        data.display()
    )));
    report_sessions(ended);
    output::note(
        match entries.iter().any(|provider| provider.is_configured) {
            true => {
                "strongroom: warning: its [[oidc]] table now applies, so the issuer is still trusted"
            }
            false => {
                "A provider that you add with this issuer can assume its roles; see `strongroom role list`."
            }
        },
    );
    Ok(())
}

fn report_sessions(ended: Option<SessionsEnded>) {
    output::note(match ended {
        Some(_) => "Its sessions have ended.",
        None => {
            "strongroom: warning: its sessions stay valid for up to 12 hours, because the upgrade \
             is not finalized\n  to end them, run `strongroom upgrade finalize`, and `strongroom \
             role end-sessions` for its roles"
        }
    });
    if let Some(note) = ended.and_then(|ended| ended.standbys) {
        output::note(&printable(&note));
    }
}

fn read_keys(file: &Path) -> Result<String, BoxError> {
    let text = saved::read_text(files::open(file)?.content, KEY_SET_BYTES_MAX as u64)
        .map_err(|error| format!("{}: {error}", file.display()))?;
    Ok(text.expose().clone())
}

fn kubectl(context: Option<&str>, path: &str) -> Result<String, BoxError> {
    let remedy = "select the cluster with --context, or pass --issuer and --keys";
    let output = Command::new("kubectl")
        .args(context.map(|name| format!("--context={name}")))
        .args(["get", "--raw", path])
        .stdin(Stdio::inherit())
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| {
            format!("cannot run kubectl: {error}\n  install it, or pass --issuer and --keys")
        })?;
    match String::from_utf8(output.stdout) {
        Ok(text) if output.status.success() => Ok(text),
        _ => Err(format!("kubectl cannot read {path}\n  {remedy}").into()),
    }
}
