//! `strongroom tls`: renews the certificate from `strongroom setup`, and changes its names.

use std::path::{Path, PathBuf};

use strongroom_aws::time::iso8601;
use strongroom_base::Env;

use crate::local_ca::installed::Installed;
use crate::local_ca::parse_name;
use crate::{BoxError, config, operator, output, package, server};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
    /// The configuration file
    #[arg(long, global = true, value_name = "FILE", default_value = package::default_config())]
    config: PathBuf,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Issue the certificate again for two years; clients need no change
    Renew(Renew),
    /// Let the CA certify further names, for 20 years; clients need the new ca.pem
    ExtendCa {
        /// A host name, which includes its subdomains, or an IP address
        #[arg(value_name = "HOST", value_parser = parse_name)]
        names: Vec<String>,
    },
    /// Create a new CA if ca.key is lost; clients need the new ca.pem
    ReplaceCa,
}

#[derive(clap::Args)]
struct Renew {
    /// Add a host name or IP address; may be repeated
    #[arg(long, value_name = "HOST", value_parser = parse_name)]
    add_name: Vec<String>,
    /// Remove a host name or IP address; may be repeated
    #[arg(long, value_name = "HOST", value_parser = parse_name)]
    remove_name: Vec<String>,
    /// Do nothing unless the certificate is from setup and expires within 90 days
    #[arg(long, conflicts_with_all = ["add_name", "remove_name"])]
    if_due: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    server::forbid_dumps()?;
    let (env, tls) = (Env::system(), config::read(&arguments.config)?.tls);
    let installed = tls.as_ref().map(|tls| Installed::find(&tls.certificate));
    let installed = installed.transpose()?.flatten();
    let is_due = installed
        .as_ref()
        .is_some_and(|found| found.is_due(env.clock.now()));
    if matches!(&arguments.action, Action::Renew(renew) if renew.if_due) && !is_due {
        return Ok(output::print(
            "No certificate from `strongroom setup` is due for renewal.\n",
        )?);
    }
    let tls =
        tls.ok_or("the configuration has no [tls] table; add one that names your certificate")?;
    let installed = installed.ok_or_else(|| foreign(&tls.certificate))?;
    let summary = match &arguments.action {
        Action::Renew(renew) => {
            installed.renew(&env, &tls.key, &renew.apply(installed.own.names())?)?;
            drop(installed);
            describe(&tls.certificate)?
        }
        Action::ReplaceCa => {
            installed.replace_ca(&env)?;
            format!(
                "Added a new CA to {}. Give this file to every client now: with the previous one, \
                 they reject the next certificate. Then run:\n{}\n",
                installed.ca_file.display(),
                operator::command("tls renew", &arguments.config)
            )
        }
        Action::ExtendCa { names } => {
            installed.extend_ca(&env, names)?;
            let mut next = vec!["tls renew"];
            next.extend(names.iter().flat_map(|name| ["--add-name", name]));
            format!(
                "Replaced {}. Give it to every client: with the previous file, they reject a \
                 certificate that has a new name. Then run:\n{}\n",
                installed.ca_file.display(),
                operator::command(&next.join(" "), &arguments.config)
            )
        }
    };
    Ok(output::print(&summary)?)
}

impl Renew {
    fn apply(&self, mut names: Vec<String>) -> Result<Vec<String>, BoxError> {
        for name in &self.remove_name {
            if self.add_name.contains(name) {
                return Err(format!("{name} cannot be both added and removed; choose one").into());
            }
            if !names.contains(name) {
                let listed = names.join(", ");
                return Err(format!("the certificate does not list {name}, only {listed}").into());
            }
        }
        names.retain(|name| !self.remove_name.contains(name));
        for name in &self.add_name {
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        Ok(names)
    }
}

fn describe(file: &Path) -> Result<String, BoxError> {
    let renewed = Installed::find(file)?.ok_or_else(|| foreign(file))?;
    Ok(format!(
        "Renewed {} until {}, for {}. A running server loads it within seconds.\n",
        file.display(),
        iso8601(renewed.own.end()),
        renewed.own.names().join(", ")
    ))
}

fn foreign(file: &Path) -> String {
    format!(
        "{} is not from the CA that `strongroom setup` creates in ca.pem beside it; get a new \
         certificate from its issuer, and replace the file",
        file.display()
    )
}
