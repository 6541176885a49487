//! `cluster mtls`: client certificate authentication. It restricts who can connect, and does not
//! replace the login.

use std::path::PathBuf;

use clap::ValueEnum;
use serde::Serialize;
use strongroom_aws::pem;
use strongroom_key_protocol::application as api;

use super::approvals::Approval;
use super::attributes::parse_number;
use super::response::{CommandError, CommandResult, Response};
use super::session::Session;

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// Register a CA whose client certificates the cluster accepts
    RegisterTrustAnchor {
        /// The CA certificate, a PEM file
        #[arg(long, value_name = "FILE")]
        path: PathBuf,
        #[command(flatten)]
        approval: Approval,
    },
    /// Remove a trust anchor
    DeregisterTrustAnchor {
        /// The certificate-reference that list-trust-anchors shows
        #[arg(long, value_name = "REFERENCE")]
        certificate_reference: String,
        #[command(flatten)]
        approval: Approval,
    },
    /// List the trust anchors
    ListTrustAnchors,
    /// Show whether clients need a certificate
    GetEnforcement,
    /// Set whether clients need a certificate. Only the user admin may do this, over a connection
    /// with a client certificate
    SetEnforcement {
        /// The enforcement level
        #[arg(long, value_enum)]
        level: Level,
        #[command(flatten)]
        approval: Approval,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Level {
    /// Client certificates are optional
    None,
    /// Every client needs a certificate
    Cluster,
}

#[derive(Serialize)]
struct Registered {
    trust_anchor: TrustAnchor,
}

#[derive(Serialize)]
struct TrustAnchors {
    trust_anchors: Vec<TrustAnchor>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct TrustAnchor {
    certificate_reference: String,
    certificate: String,
    cluster_coverage: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Enforcement {
    mtls_enforcement_level: &'static str,
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::RegisterTrustAnchor { path, approval } => {
                let certificates = strongroom_http_client::certificates(path);
                let certificates =
                    certificates.map_err(|error| CommandError::new(error.to_string()))?;
                let [certificate] = certificates.as_slice() else {
                    return Err(CommandError::new(format!(
                        "{}: the file contains more than one certificate",
                        path.display()
                    )));
                };
                let connection = session.logged_in()?;
                let added = approval.call(connection, &api::AddTrustAnchor { certificate })?;
                Response::success(&Registered {
                    trust_anchor: added.into(),
                })
            }
            Self::DeregisterTrustAnchor {
                certificate_reference,
                approval,
            } => {
                let number = parse_number(certificate_reference);
                let number = number.and_then(|number| u8::try_from(number).ok());
                let number =
                    number.ok_or_else(|| CommandError::new("There is no such trust anchor"))?;
                let connection = session.logged_in()?;
                approval.call(connection, &api::RemoveTrustAnchor { number })?;
                Response::message("Trust anchor deregistered successfully")
            }
            Self::ListTrustAnchors => {
                let listed = session.cluster()?.call(&api::ListTrustAnchors {})?;
                Response::success(&TrustAnchors {
                    trust_anchors: listed
                        .anchors
                        .0
                        .into_iter()
                        .map(TrustAnchor::from)
                        .collect(),
                })
            }
            Self::GetEnforcement => {
                let listed = session.cluster()?.call(&api::ListTrustAnchors {})?;
                Response::success(&Enforcement {
                    mtls_enforcement_level: match listed.is_required {
                        true => "cluster",
                        false => "none",
                    },
                })
            }
            Self::SetEnforcement { level, approval } => {
                let connection = session.logged_in()?;
                let is_required = *level == Level::Cluster;
                approval.call(connection, &api::SetMtlsEnforcement { is_required })?;
                Response::message(match level {
                    Level::None => "Mtls enforcement level set to None successfully",
                    Level::Cluster => "Mtls enforcement level set to Cluster successfully",
                })
            }
        }
    }
}

impl From<api::TrustAnchor> for TrustAnchor {
    fn from(anchor: api::TrustAnchor) -> Self {
        Self {
            certificate_reference: format!("0x{:02x}", anchor.number),
            certificate: pem::encode(pem::CERTIFICATE, &anchor.certificate),
            cluster_coverage: "full",
        }
    }
}
