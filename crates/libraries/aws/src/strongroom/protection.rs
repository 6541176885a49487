//! The shapes of protected resources, approvers and approval requests.

use super::{EventTime, Marker, ResourceName, Text, TextList};
use crate::cloudhsm::ClusterId;
use crate::{blob, integer, list, structure, text};

blob!(ApproverKey, 1..=4096);
blob!(ApprovalSignature, 1..=4096);
integer!(ApprovalCount, 0..=255);
text!(ApprovalRequestId, 1..=64);
text!(ApproverName, 1..=64);
list!(ApprovalRequestList of ApprovalRequest);
list!(ApproverList of Approver);
list!(ApproverNameList of ApproverName, 0..=64);
list!(NewApproverList of NewApprover, 0..=64);
list!(ProtectedResourceList of ProtectedResource);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    KeyProtectionRequest {
        key_id: ResourceName = "KeyId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ClusterProtectionRequest {
        cluster_id: ClusterId = "ClusterId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ProtectionResponse {
        arn: Text = "Arn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListProtectedResourcesRequest {
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListProtectedResourcesResponse {
        resources: ProtectedResourceList = "Resources", required;
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ProtectedResource {
        arn: Text = "Arn", required;
        since: EventTime = "ProtectedSince", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListApproversRequest {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateApproversRequest {
        add: NewApproverList = "Add";
        remove: ApproverNameList = "Remove";
        threshold: ApprovalCount = "Threshold";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ApproversResponse {
        approvers: ApproverList = "Approvers", required;
        threshold: ApprovalCount = "Threshold";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    NewApprover {
        name: ApproverName = "Name", required;
        public_key: ApproverKey = "PublicKey", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Approver {
        name: Text = "Name", required;
        fingerprint: Text = "Fingerprint", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListApprovalRequestsRequest {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListApprovalRequestsResponse {
        requests: ApprovalRequestList = "Requests", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    NamedApprovalRequest {
        id: ApprovalRequestId = "RequestId", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetApprovalRequestResponse {
        request: ApprovalRequest = "Request", required;
        text: Text = "Text", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ApproveRequestRequest {
        id: ApprovalRequestId = "RequestId", required;
        signature: ApprovalSignature = "Signature", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ApprovalRequestResponse {
        request: ApprovalRequest = "Request", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ApprovalRequest {
        id: Text = "RequestId", required;
        operation: Text = "Operation", required;
        resource: Text = "Resource", required;
        caller: Text = "Caller", required;
        summary: Text = "Summary", required;
        created: EventTime = "CreationDate", required;
        expires: EventTime = "ExpirationDate", required;
        signers: TextList = "ApprovedBy", required;
        threshold: ApprovalCount = "Threshold", required;
    }
}
