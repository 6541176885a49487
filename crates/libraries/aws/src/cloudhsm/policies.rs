//! Resource policies, which share backups with other accounts.

use super::patterns;
use crate::{structure, text};

text!(
    CloudHsmArn,
    r"arn:aws(-(us-gov))?:cloudhsm:([a-z]{2}(-(gov|isob|iso))?-(east|west|north|south|central){1,2}-[0-9]{1}):[0-9]{12}:(backup/backup|cluster/cluster|hsm/hsm)-[2-7a-zA-Z]{11,16}",
    patterns::is_arn
);
text!(ResourcePolicy, 1..=20_000);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PutResourcePolicyRequest {
        resource_arn: CloudHsmArn = "ResourceArn";
        policy: ResourcePolicy = "Policy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PutResourcePolicyResponse {
        resource_arn: CloudHsmArn = "ResourceArn";
        policy: ResourcePolicy = "Policy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetResourcePolicyRequest {
        resource_arn: CloudHsmArn = "ResourceArn";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetResourcePolicyResponse {
        policy: ResourcePolicy = "Policy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteResourcePolicyRequest {
        resource_arn: CloudHsmArn = "ResourceArn";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteResourcePolicyResponse {
        resource_arn: CloudHsmArn = "ResourceArn";
        policy: ResourcePolicy = "Policy";
    }
}
