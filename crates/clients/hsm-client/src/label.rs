//! The label of a cluster's token, by which stored PKCS#11 URIs select it.
//!
//! A restored cluster inherits the label of its original. It yields that label to the original and
//! to older clones in the same configuration, so that a test copy does not take over their URIs.

use strongroom_key_protocol::application::{GetInheritedLabel, InheritedLabel};

use crate::{ClientError, Cluster, Hsm};

/// The size of the field in `CK_TOKEN_INFO`.
pub(crate) const LABEL_BYTES_MAX: usize = 32;

/// The parts of a configuration that decide a token's label.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TokenLabel {
    configured: Option<String>,
    others: Vec<Cluster>,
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
        let is_free =
            |claim: &InheritedLabel| !self.others.iter().any(|other| precedes(other, claim));
        Ok(inherited(hsm)?
            .filter(is_free)
            .map_or_else(|| own.to_owned(), |claim| claim.label))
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
        cluster.label.others.clone_from(&all);
        cluster.label.others.remove(position);
    }
}

fn inherited(hsm: &Hsm) -> Result<Option<InheritedLabel>, ClientError> {
    let claim = hsm.call(&GetInheritedLabel {})?;
    Ok((!claim.label.is_empty()).then_some(claim))
}

/// Whether `cluster` has the better right to the label of `claim`.
fn precedes(cluster: &Cluster, claim: &InheritedLabel) -> bool {
    if let Some(configured) = &cluster.label.configured {
        return *configured == claim.label;
    }
    let is_older =
        |rival: InheritedLabel| rival.label == claim.label && rival.created < claim.created;
    *cluster.id.as_ref().unwrap_or(&cluster.name) == claim.label
        || ask(cluster).is_ok_and(|(id, rival)| id == claim.label || rival.is_some_and(is_older))
}

/// Returns the own and the inherited label of another cluster.
fn ask(cluster: &Cluster) -> Result<(String, Option<InheritedLabel>), ClientError> {
    let hsm = Hsm::new(cluster)?;
    Ok((hsm.greet()?.label, inherited(&hsm)?))
}
