//! The label of a cluster's token, by which stored PKCS#11 URIs select it.

use crate::Cluster;

/// The size of the field in `CK_TOKEN_INFO`.
pub(crate) const LABEL_BYTES_MAX: usize = 32;

/// The source of a token's label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenLabel {
    /// The HSM. A restored cluster reports the label of its original.
    Reported,
    /// The HSM, unless its label would select another cluster of the configuration too.
    Unique {
        /// The labels of the other clusters.
        taken: Vec<String>,
        /// The cluster's id, which then takes its place.
        id: String,
    },
    /// The setting `label`.
    Configured(String),
}

impl TokenLabel {
    pub(crate) fn resolve<'l>(&'l self, reported: &'l str) -> &'l str {
        match self {
            Self::Configured(label) => label,
            Self::Unique { taken, id } if taken.iter().any(|label| label == reported) => id,
            Self::Reported | Self::Unique { .. } => reported,
        }
    }
}

/// PKCS#11 pads a label with spaces, so it cannot end with one.
pub(crate) fn is_valid(label: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&label.len())
        && !label.ends_with(' ')
        && !label.contains(char::is_control)
}

/// Keeps clones from answering for an original that is configured beside them.
pub(crate) fn separate_clones(clusters: &mut [Cluster]) {
    let taken: Vec<String> = clusters
        .iter()
        .filter_map(|cluster| match &cluster.label {
            TokenLabel::Configured(label) => Some(label.clone()),
            _ => id(cluster),
        })
        .collect();
    for cluster in clusters {
        if let (TokenLabel::Reported, Some(id)) = (&cluster.label, id(cluster)) {
            cluster.label = TokenLabel::Unique {
                taken: taken.clone(),
                id,
            };
        }
    }
}

fn id(cluster: &Cluster) -> Option<String> {
    let id = cluster.id.as_ref().unwrap_or(&cluster.name);
    Cluster::is_id(id).then(|| id.clone())
}
