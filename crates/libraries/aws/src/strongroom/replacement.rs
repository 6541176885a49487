//! The shapes of ReplaceKey and ReEncryptParameter.

use super::{ResourceName, Switch, Text};
use crate::{blob, enumeration, integer, list, structure};

blob!(ReplacementMarker, 1..=524_288);
integer!(ValueCount);
list!(ReplacementFindingList of ReplacementFinding);

// In the order in which a person reads them.
enumeration!(ReplacementFindingType {
    Note = "note",
    Step = "step",
    Access = "access",
    FailingCaller = "failing-caller",
    Obstacle = "obstacle",
    Unmoved = "unmoved",
    Remaining = "remaining",
});

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReplaceKeyRequest {
        key_id: ResourceName = "KeyId", required;
        is_compromised: Switch = "Compromised";
        is_dry_run: Switch = "DryRun";
        access_digest: ResourceName = "AccessDigest";
        marker: ReplacementMarker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReplaceKeyResponse {
        key_arn: Text = "KeyArn", required;
        successor_arn: Text = "SuccessorArn";
        access_digest: Text = "AccessDigest";
        findings: ReplacementFindingList = "Findings", required;
        moved: ValueCount = "Moved", required;
        next_marker: ReplacementMarker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReplacementFinding {
        kind: ReplacementFindingType = "Type", required;
        text: Text = "Text", required;
        next_step: Text = "NextStep";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReEncryptParameterRequest {
        name: ResourceName = "Name", required;
        key_id: ResourceName = "KeyId", required;
        source_key_arn: ResourceName = "SourceKeyArn";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReEncryptResponse {
        moved: ValueCount = "Moved", required;
        remaining: ValueCount = "Remaining", required;
    }
}
