//! The label of a cluster's token, by which stored PKCS#11 URIs select it.
//!
//! A restored cluster inherits the label of its original. It yields that label to the original and
//! to earlier clones in the same configuration, so that a test copy does not take over their URIs.

use strongroom_hsm_api::application::GetInheritedLabel;
use strongroom_hsm_api::error::ErrorCode;

use crate::{ClientError, Cluster, Hsm};

/// The size of the field in `CK_TOKEN_INFO`.
pub(crate) const LABEL_BYTES_MAX: usize = 32;

/// The parts of a configuration that decide a token's label.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TokenLabel {
    configured: Option<String>,
    /// The clusters before and after this one.
    earlier: Vec<Cluster>,
    later: Vec<Cluster>,
}

impl TokenLabel {
    pub(crate) fn new(configured: Option<String>) -> Self {
        Self {
            configured,
            ..Self::default()
        }
    }

    /// Returns the label of the cluster that `hsm` reaches, and whose `own` label is its id.
    pub(crate) fn resolve(&self, hsm: &Hsm, own: &str) -> Result<String, ClientError> {
        if let Some(label) = &self.configured {
            return Ok(label.clone());
        }
        let is_free = |label: &String| {
            !self
                .earlier
                .iter()
                .chain(&self.later)
                .any(|other| owns(other, label))
                && !self
                    .earlier
                    .iter()
                    .any(|other| is_other_heir(other, own, label))
        };
        Ok(inherited(hsm)?
            .filter(is_free)
            .unwrap_or_else(|| own.to_owned()))
    }
}

/// PKCS#11 pads a label with spaces, so it cannot end with one.
pub(crate) fn is_valid(label: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&label.len())
        && !label.ends_with(' ')
        && !label.contains(char::is_control)
}

/// Tells each cluster of a configuration about the others.
pub(crate) fn link(clusters: &mut [Cluster]) {
    let all = clusters.to_vec();
    for (position, cluster) in clusters.iter_mut().enumerate() {
        cluster.label.earlier = all.iter().take(position).cloned().collect();
        cluster.label.later = all.iter().skip(position + 1).cloned().collect();
    }
}

fn inherited(hsm: &Hsm) -> Result<Option<String>, ClientError> {
    match hsm.call(&GetInheritedLabel {}) {
        Err(ClientError::Refused(ErrorCode::FunctionNotSupported)) => Ok(None),
        reply => Ok(Some(reply?).filter(|label| !label.is_empty())),
    }
}

/// Whether `label` is the configured label of `cluster`, or else its id.
fn owns(cluster: &Cluster, label: &str) -> bool {
    let id = cluster.id.as_ref().unwrap_or(&cluster.name);
    match &cluster.label.configured {
        Some(configured) => configured == label,
        None if Cluster::is_id(id) => id == label,
        None => ask(cluster).is_ok_and(|(id, _)| id == label),
    }
}

fn is_other_heir(cluster: &Cluster, own: &str, label: &str) -> bool {
    cluster.label.configured.is_none()
        && ask(cluster)
            .is_ok_and(|(id, inherited)| id != own && inherited.as_deref() == Some(label))
}

/// Returns the own and the inherited label of another cluster.
fn ask(cluster: &Cluster) -> Result<(String, Option<String>), ClientError> {
    let hsm = Hsm::new(cluster)?;
    Ok((hsm.greet()?.label, inherited(&hsm)?))
}
