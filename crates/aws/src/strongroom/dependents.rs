//! The shapes of ListKeyDependents, RemoveKeyDependent and ConfirmKeyLoss.

use super::{ResourceName, Text, TextList};
use crate::{boolean, integer, list, structure};

boolean!(KeyHeld);
integer!(DependentCount);
list!(DependentGroupList of DependentGroup);
list!(DependentResourceList of DependentResource);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListKeyDependentsRequest {
        key_id: ResourceName = "KeyId", required;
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
