//! The shapes of ListKeyDependents, RemoveKeyDependent and ConfirmKeyLoss.

use super::{EventMarker, EventTime, ResourceName, Text, TextList};
use crate::{boolean, integer, list, structure};

boolean!(CallFailed);
boolean!(KeyHeld);
integer!(DependentCount);
list!(DependentGroupList of DependentGroup);
list!(DependentResourceList of DependentResource);
list!(KeyCallerList of KeyCaller);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListKeyDependentsRequest {
        key_id: ResourceName = "KeyId", required;
        marker: EventMarker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListKeyDependentsResponse {
        key_arn: Text = "KeyArn", required;
        dependents: DependentGroupList = "Dependents", required;
        incomplete_reasons: TextList = "IncompleteReasons", required;
        not_checked: Text = "NotChecked", required;
        is_held: KeyHeld = "IsHeld", required;
        key_use: KeyUse = "Use", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    KeyUse {
        last_use: KeyLastUse = "LastUse";
        start_time: EventTime = "StartTime";
        callers: KeyCallerList = "Callers", required;
        incomplete_reasons: TextList = "IncompleteReasons", required;
        next_marker: EventMarker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    KeyLastUse {
        operation: Text = "Operation";
        time: EventTime = "Time";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    KeyCaller {
        principal: Text = "Principal", required;
        person: Text = "Person";
        service: Text = "Service";
        operation: Text = "Operation", required;
        time: EventTime = "Time", required;
        failed: CallFailed = "Failed", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DependentGroup {
        kind: Text = "Type", required;
        title: Text = "Title", required;
        count: DependentCount = "Count", required;
        consequence: Text = "Consequence", required;
        resources: DependentResourceList = "Resources", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DependentResource {
        name: Text = "Name", required;
        arn: Text = "Arn", required;
        note: Text = "Note";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveKeyDependentRequest {
        key_id: ResourceName = "KeyId", required;
        resource_arn: ResourceName = "ResourceArn";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveKeyDependentResponse {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ConfirmKeyLossRequest {
        key_id: ResourceName = "KeyId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ConfirmKeyLossResponse {}
}
