//! The shapes of ListHsmKeys.

use super::{EventTime, Marker, Switch, Text, TextList};
use crate::cloudhsm::ClusterId;
use crate::{integer, list, structure};

integer!(HsmKeyPageSize, 1..=1000);
integer!(QuorumSize);
list!(HsmKeyList of HsmKey);
list!(HsmUseGapList of HsmUseGap);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListHsmKeysRequest {
        cluster_id: ClusterId = "ClusterId", required;
        limit: HsmKeyPageSize = "Limit";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListHsmKeysResponse {
        keys: HsmKeyList = "Keys", required;
        coverage: HsmUseCoverage = "Coverage", required;
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    HsmKey {
        reference: Text = "Reference", required;
        label: Text = "Label", required;
        class: Text = "Class", required;
        key_type: Text = "KeyType", required;
        owner: Text = "Owner";
        shared_with: TextList = "SharedWith", required;
        use_quorum: QuorumSize = "UseQuorum", required;
        management_quorum: QuorumSize = "ManagementQuorum", required;
        is_extractable: Switch = "Extractable", required;
        last_use: HsmKeyUse = "LastUse";
        unused_since: EventTime = "UnusedSince";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    HsmKeyUse {
        time: EventTime = "Time", required;
        user: Text = "User";
        kind: Text = "Use", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    HsmUseCoverage {
        recorded_since: EventTime = "RecordedSince";
        complete_since: EventTime = "CompleteSince";
        complete_until: EventTime = "CompleteUntil";
        gaps: HsmUseGapList = "Gaps", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    HsmUseGap {
        hsm_id: Text = "HsmId";
        from: EventTime = "From";
        until: EventTime = "Until", required;
        cause: Text = "Cause", required;
    }
}
