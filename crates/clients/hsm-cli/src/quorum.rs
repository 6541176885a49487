//! `quorum token-sign`: quorum authentication, in which several users approve a command by signing
//! a token.

use std::path::{Path, PathBuf};

use serde::Serialize;
use strongroom_base::id::key_reference;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application as api;

use super::approvals::Approval;
use super::arguments::find_handle;
use super::filter::Condition;
use super::response::{CommandError, CommandResult, Response};
use super::session::Session;
use super::tokens::{self, Service};

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// Use the token-sign strategy
    #[command(subcommand)]
    TokenSign(TokenSign),
}

#[derive(clap::Subcommand)]
pub(super) enum TokenSign {
    /// Generate a token for the approvers to sign
    Generate {
        /// The service that the token authorizes
        #[arg(long, value_enum)]
        service: Service,
        /// The token file to write
        #[arg(long, value_name = "FILE")]
        token: PathBuf,
        /// Select the key, for key-usage and key-management
        #[arg(long, num_args = 1.., value_name = "FILTER")]
        filter: Vec<Condition>,
    },
    /// List the unused tokens
    List,
    /// Delete tokens
    Delete {
        /// The tokens to delete
        #[arg(long, value_enum)]
        scope: Scope,
    },
    /// Show the number of admin approvals that each service requires
    ListQuorumValues,
    /// Set the number of admin approvals that a service requires
    SetQuorumValue {
        /// The service
        #[arg(long, value_enum)]
        service: Service,
        /// The number of approvals: 2 to 8, or 0 to require none
        #[arg(long)]
        value: u8,
        #[command(flatten)]
        approval: Approval,
    },
    /// Show the token timeouts in seconds
    ListTimeouts,
    /// Set the token timeouts
    SetTimeout {
        /// The timeout from the generation of a token
        #[arg(long, value_name = "SECONDS", required_unless_present = "approved", value_parser = clap::value_parser!(u16).range(1..=api::TOKEN_SECONDS_MAX.into()))]
        generated: Option<u16>,
        /// The timeout from the first approval of a token
        #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u16).range(1..=api::TOKEN_SECONDS_MAX.into()))]
        approved: Option<u16>,
        #[command(flatten)]
        approval: Approval,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Scope {
    /// Your own tokens
    User,
    /// The tokens of all users
    All,
}

#[derive(Serialize)]
struct TokenFile {
    path: String,
}

#[derive(Serialize)]
struct Tokens {
    tokens: Vec<Token>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Token {
    #[serde(rename_all = "kebab-case")]
    Admin {
        username: String,
        service: &'static str,
        approvals_required: u8,
        number_of_approvals: u8,
        token_timeout_seconds: u16,
        cluster_coverage: &'static str,
    },
    #[serde(rename_all = "kebab-case")]
    Key {
        username: String,
        service: &'static str,
        key_reference: String,
        minimum_token_count: usize,
    },
}

#[derive(Serialize)]
struct QuorumValues {
    user: u8,
    quorum: u8,
    cluster: u8,
}

#[derive(Serialize)]
struct Timeouts {
    generated: u16,
    approved: u16,
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let Self::TokenSign(command) = self;
        match command {
            TokenSign::Generate {
                service,
                token,
                filter,
            } => generate(session, *service, token, filter),
            TokenSign::List => list(session),
            TokenSign::Delete { scope } => {
                let all = *scope == Scope::All;
                session.logged_in()?.call(&api::DeleteTokens { all })?;
                Response::success(&"Deletion of quorum token(s) successful")
            }
            TokenSign::ListQuorumValues => {
                let policies = session.cluster()?.call(&api::GetPolicies {})?;
                // Without a quorum, one admin suffices.
                Response::success(&QuorumValues {
                    user: policies.user.max(1),
                    quorum: policies.quorum.max(1),
                    cluster: policies.cluster.max(1),
                })
            }
            TokenSign::SetQuorumValue {
                service,
                value,
                approval,
            } => {
                let connection = session.logged_in()?;
                let command = api::SetQuorumValue {
                    service: (*service).into(),
                    value: *value,
                };
                approval.call(connection, &command)?;
                Response::success(&"Set Quorum Value successful")
            }
            TokenSign::ListTimeouts => {
                let policies = session.cluster()?.call(&api::GetPolicies {})?;
                Response::success(&Timeouts {
                    generated: policies.generated_seconds,
                    approved: policies.approved_seconds,
                })
            }
            TokenSign::SetTimeout {
                generated,
                approved,
                approval,
            } => {
                let connection = session.logged_in()?;
                approval.call(
                    connection,
                    &api::SetTokenSeconds {
                        generated: generated.unwrap_or_default(),
                        approved: approved.unwrap_or_default(),
                    },
                )?;
                Response::success(&"Set token timeout successful")
            }
        }
    }
}

fn generate(
    session: &mut Session,
    service: Service,
    path: &Path,
    filter: &[Condition],
) -> CommandResult {
    let connection = session.logged_in()?;
    let key = match (service.is_per_key(), filter) {
        (true, []) => {
            return Err(CommandError::new(
                "Tokens of this service apply to a key: add --filter",
            ));
        }
        (true, filter) => find_handle(connection, filter)?,
        (false, []) => 0,
        (false, _) => {
            return Err(CommandError::new(
                "--filter applies only to key-usage and key-management",
            ));
        }
    };
    let token = connection.call(&api::NewToken {
        service: service.into(),
        key,
    })?;
    connection.remember_token(service.into(), key, &token.data);
    match service {
        Service::Registration => {
            tokens::write_proof(path, Some(&token.data), &sha256(&[&token.data]))?;
        }
        _ => tokens::write_token(path, service, key, &token.data)?,
    }
    Response::success(&TokenFile {
        path: path.display().to_string(),
    })
}

fn list(session: &mut Session) -> CommandResult {
    let found = session.logged_in()?.call(&api::ListTokens {})?.tokens.0;
    let mut tokens: Vec<Token> = Vec::new();
    for token in found {
        let service = Service::from(token.service).name();
        if token.key == 0 {
            tokens.push(Token::Admin {
                username: token.user,
                service,
                approvals_required: token.needed,
                number_of_approvals: token.approvals,
                token_timeout_seconds: token.seconds,
                cluster_coverage: "full",
            });
            continue;
        }
        let key = key_reference(token.key);
        let known = tokens.iter_mut().find_map(|known| match known {
            Token::Key {
                username,
                service: other,
                key_reference,
                minimum_token_count,
            } if *username == token.user && *other == service && *key_reference == key => {
                Some(minimum_token_count)
            }
            _ => None,
        });
        match known {
            Some(count) => *count = count.saturating_add(1),
            None => tokens.push(Token::Key {
                username: token.user,
                service,
                key_reference: key,
                minimum_token_count: 1,
            }),
        }
    }
    Response::success(&Tokens { tokens })
}
