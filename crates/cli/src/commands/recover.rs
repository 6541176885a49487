//! `strongroom recover`: restores, starts, unseals and resumes a lost server, or rehearses that.
//!
//! Nothing is kept before the operator has agreed. From then on, a file in the data folder lets the
//! same command continue after an interruption.

mod process;
mod report;
mod source;
mod takeover;
pub(super) mod unattended;
pub(super) mod verdict;

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use strongroom_base::Secret;
use strongroom_store::{FolderDraft, read_file, remove_file, replace_file};

use super::backup::keys::{self, EARLIER_SECRET};
use super::backup::scratch::Scratch;
use super::restore::JournalPoint;
use super::resume::Keep;
use crate::config::Config;
use crate::confirmation::Confirmation;
use crate::findings::Findings;
use crate::operator::Server;
use crate::owner::Owner;
use crate::{BoxError, config, data_folder, files, object_backup, ownership, server, terminal};
use process::Process;
use source::Source;
use verdict::Verdict;

/// Names the file with the secret with which `serve` calls [`unattended::run`]. Unlike an option, a variable
/// does not stop the image of an earlier version.
pub(super) const SECRET_VARIABLE: &str = "STRONGROOM_RECOVERY_SECRET_FILE";
/// Marks a data folder whose recovery is incomplete, with a line for the request and one for each doubt.
const PROGRESS_FILE: &str = "recovering";
const PROGRESS_BYTES_MAX: u64 = 64 << 10;

const CONFIRMATION: Confirmation = Confirmation {
    warning: "Recover only if the original server is gone for good: this one takes over its \
              rotations, deletions and backups. For a test, pass --drill.",
    question: "Recover?",
    declined: "nothing was changed",
    action: "recover the server",
};

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("unasked").args(["drill", "yes"]).multiple(true)))]
pub(crate) struct Arguments {
    /// A copy of the backup target, or one backup [default: the configuration's backup target]
    source: Option<PathBuf>,
    #[command(flatten)]
    point: JournalPoint,
    /// Only rehearse: restore into a temporary folder and decrypt the keys and secrets; fail if
    /// keys may be missing
    #[arg(long)]
    drill: bool,
    /// Read the passphrase or shares from this file (- for standard input) instead of prompting
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// If another journal has changes that the restored store lacks, keep this side
    #[arg(long, value_name = "SIDE", conflicts_with = "drill")]
    keep: Option<Keep>,
    /// Recover without asking
    #[arg(long)]
    yes: bool,
    /// Go on although other nodes of the cluster may have written later keys to other folders
    #[arg(long)]
    accept_risk: bool,
    /// Print JSON; requires --drill or --yes
    #[arg(long, requires = "unasked")]
    json: bool,
    #[command(flatten)]
    server: Server,
}

/// A data folder that awaits its first start.
struct Restored {
    /// The passphrase or shares that open it.
    secrets: Vec<Secret<Vec<u8>>>,
    /// Why it may lack keys.
    doubts: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut out = Findings::new(arguments.json, keys::LABEL_COLUMNS);
    let result = recover(&mut out, arguments);
    if let Err(error) = &result {
        out.set("error", error.to_string());
    }
    out.finish()?;
    result
}

fn recover(out: &mut Findings, arguments: &Arguments) -> Result<(), BoxError> {
    let (server, secret_file) = (&arguments.server, arguments.secret_file.as_deref());
    server::forbid_dumps()?;
    terminal::check_secret_file(secret_file)?;
    if arguments.source.as_deref().is_some_and(files::is_standard) {
        return Err("a recovery cannot read its backup from standard input\n  name a file".into());
    }
    if arguments.drill {
        let source = arguments.find_source()?;
        let target = source.target();
        let verdict = drill(out, source, secret_file, arguments.accept_risk)?;
        if let Some(target) = target {
            object_backup::copies::verify(out, &target)?;
        }
        report::list_omissions(out, server)?;
        verdict.show_limits(out)?;
        verdict.check(out)?;
        return Ok(out.pass("The drill succeeded, and its temporary folder is removed.")?);
    }
    let path = server
        .config()
        .ok_or("a recovery needs the server's settings\n  pass --config FILE")?;
    let config = config::read(path)?;
    if config.cluster.is_some() {
        return Err(
            "a cluster is recovered as a single server\n  remove the [cluster] tables, repeat \
                    this command, and then form the cluster again"
                .into(),
        );
    }
    if !arguments.yes && !io::stdin().is_terminal() {
        return Err(
            "nothing was changed; without a terminal, pass --yes and --secret-file FILE, or \
                    rehearse with --drill"
                .into(),
        );
    }
    let owner = Owner::of_new(&config.data);
    let mut restored = arguments.restore(out, &config, owner)?;
    let incomplete = |error| {
        format!(
            "{error}\n  the data folder is restored; once that is resolved, repeat this command"
        )
    };
    let mut process = Process::start(server, path, owner).map_err(incomplete)?;
    takeover::run(out, arguments, &mut process, &mut restored).map_err(incomplete)?;
    remove_file(&config.data, PROGRESS_FILE)?;
    let success = match process.is_temporary() {
        true => format!(
            "The server is recovered. Start it with this command, and unseal it as usual:\n{}",
            server.command("serve")
        ),
        false => "The server is recovered, and serves calls.".to_owned(),
    };
    out.set("is_running", !process.is_temporary());
    drop(process);
    report::list_omissions(out, server)?;
    let success = format!(
        "{}\n{success}",
        super::resume::what_to_repeat("the restored time")
    );
    Ok(report::conclude(out, &restored.doubts, &success)?)
}

/// Rehearses the recovery of the newest state in `folder`, or else in the configured target.
pub(super) fn drill_end(
    out: &mut Findings,
    server: &Server,
    folder: Option<&Path>,
    secret_file: Option<&Path>,
) -> Result<(), BoxError> {
    drill(
        out,
        Source::find(server, folder, &JournalPoint::default())?,
        secret_file,
        false,
    )
    .map(drop)
}

/// No server starts, so no job runs, and nothing but the target is contacted.
fn drill(
    out: &mut Findings,
    source: Source<'_>,
    secret_file: Option<&Path>,
    accepts_risk: bool,
) -> Result<Verdict, BoxError> {
    let scratch = Scratch::new()?;
    let draft = FolderDraft::begin(&scratch.data())?;
    let (summary, verdict) = source.fill(out, &draft, accepts_risk)?;
    draft.finish(summary.kind)?;
    keys::check(out, &scratch, &summary, secret_file).map(|()| verdict)
}

impl Arguments {
    fn find_source(&self) -> Result<Source<'_>, BoxError> {
        Source::find(&self.server, self.source.as_deref(), &self.point)
    }

    /// Creates the data folder, unless an earlier run has.
    fn restore(
        &self,
        out: &mut Findings,
        config: &Config,
        owner: Owner,
    ) -> Result<Restored, BoxError> {
        let (data, request) = (&config.data, format!("{:?} {:?}", self.source, self.point));
        crate::confirmation::name_server(&format!("that of {}", data.display()));
        let explain = |error| data_folder::explain(data, &error);
        if !owner.run(|| FolderDraft::can_begin(data).map_err(explain))? {
            let doubts = check_interrupted(data, &request)?;
            out.add(
                "Continuing",
                format_args!("the recovery in {}.", data.display()),
            )?;
            return Ok(Restored {
                secrets: self.confirm(data)?,
                doubts,
            });
        }
        ownership::note_if_foreign(data);
        let source = self.find_source()?;
        let (summary, doubts, draft) = owner.run(|| {
            let draft = FolderDraft::begin(data).map_err(explain)?;
            let (summary, verdict) = source.fill(out, &draft, self.accept_risk)?;
            let doubts = verdict.doubts();
            // The operator reads them before agreeing.
            for doubt in &doubts {
                out.add("caution", doubt)?;
            }
            let progress = format!("{request}\n{}", doubts.join("\n"));
            replace_file(draft.content(), PROGRESS_FILE, progress.as_bytes())?;
            Ok((summary, doubts, draft))
        })?;
        let secrets = self.confirm(draft.content())?;
        owner.run(|| draft.finish(summary.kind).map_err(explain))?;
        Ok(Restored { secrets, doubts })
    }

    /// Asks for the secret of the seal in `folder`, and then for the operator's agreement.
    fn confirm(&self, folder: &Path) -> Result<Vec<Secret<Vec<u8>>>, BoxError> {
        let opening = keys::open(folder, self.secret_file.as_deref(), EARLIER_SECRET);
        let secrets = server::block_on(async { Ok(opening.await?.1) })?;
        if !self.yes {
            CONFIRMATION.require()?;
        }
        Ok(secrets)
    }
}

/// Fails unless `data` is the result of an incomplete recovery with the same `request`, whose doubts it returns.
fn check_interrupted(data: &Path, request: &str) -> Result<Vec<String>, BoxError> {
    let progress = read_file(&data.join(PROGRESS_FILE), PROGRESS_BYTES_MAX)?.unwrap_or_default();
    let progress = String::from_utf8_lossy(&progress);
    let mut lines = progress.lines();
    let problem = match lines.next() {
        Some(earlier) if earlier == request => return Ok(lines.map(str::to_owned).collect()),
        Some(_) => "was restored with other options",
        None => "is not empty",
    };
    Err(format!(
        "{} {problem}, and may have the newest keys and audit records\n  stop its server and move it aside",
        data.display()
    )
    .into())
}
