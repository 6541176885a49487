//! `cloudhsm_mgmt_util` and `key_mgmt_util`, the tools of AWS's Client SDK 3, as front ends over the
//! sessions of the CloudHSM CLI. Scripts parse their text, so it follows AWS's guide.

mod attributes;
mod context;
mod find;
mod generate;
mod header;
mod key_management;
mod management;
mod options;
mod private_key;
mod shell;
mod signatures;
mod status;
mod transfer;
mod users;
mod wrapping;

use std::process::ExitCode;

use strongroom_hsm_client::Configuration;

use self::context::Context;
use self::shell::Tool;
use crate::session::Session;
use crate::{EXIT_FAILED, output};

/// The program name of the tool for users.
pub(super) const MANAGEMENT: &str = "cloudhsm_mgmt_util";
/// The program name of the tool for keys.
pub(super) const KEY_MANAGEMENT: &str = "key_mgmt_util";

#[derive(clap::Args)]
pub(super) struct ManagementArguments {
    /// AWS's configuration file, which is not read: $STRONGROOM_PKCS11 selects the cluster
    #[arg(value_name = "FILE")]
    configuration: Option<String>,
}

#[derive(clap::Args)]
pub(super) struct KeyManagementArguments {
    /// `singlecmd loginHSM -u CU -s NAME -hpswd COMMAND OPTIONS` runs one command instead of a shell
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

impl ManagementArguments {
    pub(super) fn run(&self, cluster: Option<String>) -> ExitCode {
        if let Some(file) = &self.configuration {
            output::note(&format!(
                "{file} is not read: the cluster is configured in {}",
                Configuration::default_path().display()
            ));
        }
        run(&management::TOOL, cluster, None)
    }
}

impl KeyManagementArguments {
    pub(super) fn run(&self, cluster: Option<String>) -> ExitCode {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let single = match words.as_slice() {
            [] => None,
            ["Cfm3Util", "singlecmd", command @ ..] | ["singlecmd", command @ ..]
                if !command.is_empty() =>
            {
                Some(command)
            }
            _ => {
                output::note(&format!(
                    "Usage: {KEY_MANAGEMENT} [--cluster-id ID] [singlecmd loginHSM -u CU -s NAME -hpswd COMMAND OPTIONS]"
                ));
                return ExitCode::from(EXIT_FAILED);
            }
        };
        run(&key_management::TOOL, cluster, single)
    }
}

/// Runs the `single` command, or else the shell.
fn run(tool: &Tool, cluster: Option<String>, single: Option<&[&str]>) -> ExitCode {
    // After a failed loginHSM, a script must not continue as the user of the environment.
    let mut context = match Session::without_credentials(cluster) {
        Ok(session) => Context::new(session),
        Err(error) => {
            output::note(&error.to_string());
            return ExitCode::from(EXIT_FAILED);
        }
    };
    let result = match single {
        Some(words) => tool.run_single(&mut context, words),
        None => tool.run_shell(&mut context),
    };
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(EXIT_FAILED),
        Err(error) => output::exit_code(&error, ExitCode::FAILURE),
    }
}
