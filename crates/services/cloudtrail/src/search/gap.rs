//! The reasons for which a search can miss events.

/// Why a search is incomplete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    /// Some records cannot be read.
    MissingRecords,
    /// A node ignores synonyms.
    OutdatedNode,
    /// The synonyms exceed their limit.
    TooManySynonyms,
    /// The search began without all synonyms.
    UnresolvedName,
}

impl Gap {
    /// Returns the cause and the remedy.
    pub fn message(self) -> &'static str {
        match self {
            Self::MissingRecords => {
                "A node is absent, or the audit log is damaged or has a gap. An operator can check with `strongroom status` and `strongroom audit verify`."
            }
            Self::OutdatedNode => {
                "A node runs an earlier version, which finds fewer names. Search again after its upgrade."
            }
            Self::TooManySynonyms => {
                "Too many resources or sessions have had this name. Search for one ARN at a time."
            }
            Self::UnresolvedName => {
                "The history of this name could not be followed to its end. Search for one ARN at a time."
            }
        }
    }
}
