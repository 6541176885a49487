//! `cluster mtls`: client certificate authentication. It restricts who can connect, and does not
//! replace the login.

use std::path::PathBuf;

use clap::ValueEnum;
use serde::Serialize;
use strongroom_hsm_api::application as api;

use super::answer::{Answer, Outcome, Refused};
use super::attributes::read_number;
use super::files;
use super::quorum::Approval;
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
    trust_anchor: Anchor,
}

#[derive(Serialize)]
struct Listed {
    trust_anchors: Vec<Anchor>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Anchor {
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
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        match self {
            Self::RegisterTrustAnchor { path, approval } => {
                let certificates = strongroom_client::certificates(path);
                let certificates = certificates.map_err(|fault| Refused::new(fault.to_string()))?;
                let [certificate] = certificates.as_slice() else {
                    return Err(Refused::new(format!(
                        "{}: the file contains more than one certificate",
                        path.display()
                    )));
                };
                let connected = session.logged_in()?;
                approval.hand_over(connected)?;
                let added = connected.call(&api::AddTrustAnchor { certificate })?;
                Answer::of(&Registered {
                    trust_anchor: added.into(),
                })
            }
            Self::DeregisterTrustAnchor {
                certificate_reference,
                approval,
            } => {
                let number = read_number(certificate_reference);
                let number = number.and_then(|number| u8::try_from(number).ok());
                let number = number.ok_or_else(|| Refused::new("There is no such trust anchor"))?;
                let connected = session.logged_in()?;
                approval.hand_over(connected)?;
                connected.call(&api::RemoveTrustAnchor { number })?;
                Answer::message("Trust anchor deregistered successfully")
            }
            Self::ListTrustAnchors => {
                let listed = session.cluster()?.call(&api::ListTrustAnchors {})?;
                Answer::of(&Listed {
                    trust_anchors: listed.anchors.0.into_iter().map(Anchor::from).collect(),
                })
            }
            Self::GetEnforcement => {
                let listed = session.cluster()?.call(&api::ListTrustAnchors {})?;
                Answer::of(&Enforcement {
                    mtls_enforcement_level: match listed.is_required {
                        true => "cluster",
                        false => "none",
                    },
                })
            }
            Self::SetEnforcement { level, approval } => {
                let connected = session.logged_in()?;
                approval.hand_over(connected)?;
                let is_required = *level == Level::Cluster;
                connected.call(&api::SetMtlsEnforcement { is_required })?;
                Answer::message(match level {
                    Level::None => "Mtls enforcement level set to None successfully",
                    Level::Cluster => "Mtls enforcement level set to Cluster successfully",
                })
            }
        }
    }
}

impl From<api::TrustAnchor> for Anchor {
    fn from(anchor: api::TrustAnchor) -> Self {
        Self {
            certificate_reference: format!("0x{:02x}", anchor.number),
            certificate: files::pem("CERTIFICATE", &anchor.certificate),
            cluster_coverage: "full",
        }
    }
}
