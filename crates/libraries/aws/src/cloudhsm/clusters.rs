//! Clusters and their HSMs.

use super::{
    BackupId, ClusterId, ClusterMode, Filters, HsmType, NextToken, TagList, Text, Timestamp,
    patterns,
};
use crate::{enumeration, integer, list, map, structure, text};

text!(
    BackupArn,
    r"^(arn:aws(-(us-gov))?:cloudhsm:([a-z]{2}(-(gov|isob|iso))?-(east|west|north|south|central){1,2}-[0-9]{1}):[0-9]{12}:backup/)?backup-[2-7a-zA-Z]{11,16}",
    patterns::is_backup_arn
);
text!(BackupRetentionValue, 1..=3, "[0-9]+", patterns::is_number);
text!(
    Cert,
    0..=20_000,
    r"[a-zA-Z0-9+-/=\s]*",
    patterns::is_certificate
);
text!(EniId, "eni-[0-9a-fA-F]{8,17}", patterns::is_eni_id);
text!(
    ExternalAz,
    r"[a-z]{2}(-(gov))?-(east|west|north|south|central){1,2}-\d[a-z]",
    patterns::is_zone
);
text!(HsmId, "hsm-[2-7a-zA-Z]{11,16}", patterns::is_hsm_id);
text!(
    IpAddress,
    r"\d{1,3}\.\d{1,3}\.\d{1,3}\.\d{1,3}",
    patterns::is_address
);
text!(IpV6Address, 0..=100);
text!(PreCoPassword, 7..=32);
text!(
    SecurityGroup,
    "sg-[0-9a-fA-F]{8,17}",
    patterns::is_security_group
);
text!(StateMessage, 0..=300, ".*", patterns::is_line);
text!(SubnetId, "subnet-[0-9a-fA-F]{8,17}", patterns::is_subnet_id);
text!(VpcId, "vpc-[0-9a-fA-F]", patterns::is_vpc_id);
integer!(ClustersMaxSize, 1..=25);

list!(Clusters of Cluster);
list!(Hsms of Hsm);
list!(SubnetIds of SubnetId, 1..=10);
map!(ExternalSubnetMapping, ExternalAz => SubnetId);

enumeration!(BackupPolicy {
    Default = "DEFAULT",
});
enumeration!(BackupRetentionType {
    Days = "DAYS",
});
enumeration!(ClusterState {
    CreateInProgress = "CREATE_IN_PROGRESS",
    Uninitialized = "UNINITIALIZED",
    InitializeInProgress = "INITIALIZE_IN_PROGRESS",
    Initialized = "INITIALIZED",
    Active = "ACTIVE",
    UpdateInProgress = "UPDATE_IN_PROGRESS",
    ModifyInProgress = "MODIFY_IN_PROGRESS",
    RollbackInProgress = "ROLLBACK_IN_PROGRESS",
    PendingRollback = "PENDING_ROLLBACK",
    DeleteInProgress = "DELETE_IN_PROGRESS",
    Deleted = "DELETED",
    Degraded = "DEGRADED",
});
enumeration!(HsmState {
    CreateInProgress = "CREATE_IN_PROGRESS",
    Active = "ACTIVE",
    Degraded = "DEGRADED",
    DeleteInProgress = "DELETE_IN_PROGRESS",
    Deleted = "DELETED",
});
enumeration!(NetworkType {
    Ipv4 = "IPV4",
    Dualstack = "DUALSTACK",
});

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    BackupRetentionPolicy {
        kind: BackupRetentionType = "Type";
        value: BackupRetentionValue = "Value";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Certificates {
        cluster_csr: Cert = "ClusterCsr";
        hsm_certificate: Cert = "HsmCertificate";
        aws_hardware_certificate: Cert = "AwsHardwareCertificate";
        manufacturer_hardware_certificate: Cert = "ManufacturerHardwareCertificate";
        cluster_certificate: Cert = "ClusterCertificate";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Cluster {
        backup_policy: BackupPolicy = "BackupPolicy";
        backup_retention_policy: BackupRetentionPolicy = "BackupRetentionPolicy";
        cluster_id: ClusterId = "ClusterId";
        create_timestamp: Timestamp = "CreateTimestamp";
        hsms: Hsms = "Hsms";
        hsm_type: HsmType = "HsmType";
        hsm_type_rollback_expiration: Timestamp = "HsmTypeRollbackExpiration";
        pre_co_password: PreCoPassword = "PreCoPassword";
        security_group: SecurityGroup = "SecurityGroup";
        source_backup_id: BackupId = "SourceBackupId";
        state: ClusterState = "State";
        state_message: StateMessage = "StateMessage";
        subnet_mapping: ExternalSubnetMapping = "SubnetMapping";
        vpc_id: VpcId = "VpcId";
        network_type: NetworkType = "NetworkType";
        certificates: Certificates = "Certificates";
        tag_list: TagList = "TagList";
        mode: ClusterMode = "Mode";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Hsm {
        availability_zone: ExternalAz = "AvailabilityZone";
        cluster_id: ClusterId = "ClusterId";
        subnet_id: SubnetId = "SubnetId";
        eni_id: EniId = "EniId";
        eni_ip: IpAddress = "EniIp";
        eni_ip_v6: IpV6Address = "EniIpV6";
        hsm_id: HsmId = "HsmId", required;
        hsm_type: HsmType = "HsmType";
        state: HsmState = "State";
        state_message: Text = "StateMessage";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateClusterRequest {
        backup_retention_policy: BackupRetentionPolicy = "BackupRetentionPolicy";
        hsm_type: HsmType = "HsmType", required;
        source_backup_id: BackupArn = "SourceBackupId";
        subnet_ids: SubnetIds = "SubnetIds", required;
        network_type: NetworkType = "NetworkType";
        tag_list: TagList = "TagList";
        mode: ClusterMode = "Mode";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateClusterResponse {
        cluster: Cluster = "Cluster";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateHsmRequest {
        cluster_id: ClusterId = "ClusterId", required;
        availability_zone: ExternalAz = "AvailabilityZone", required;
        ip_address: IpAddress = "IpAddress";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateHsmResponse {
        hsm: Hsm = "Hsm";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteClusterRequest {
        cluster_id: ClusterId = "ClusterId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteClusterResponse {
        cluster: Cluster = "Cluster";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteHsmRequest {
        cluster_id: ClusterId = "ClusterId", required;
        hsm_id: HsmId = "HsmId";
        eni_id: EniId = "EniId";
        eni_ip: IpAddress = "EniIp";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteHsmResponse {
        hsm_id: HsmId = "HsmId";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeClustersRequest {
        filters: Filters = "Filters";
        next_token: NextToken = "NextToken";
        max_results: ClustersMaxSize = "MaxResults";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeClustersResponse {
        clusters: Clusters = "Clusters";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    InitializeClusterRequest {
        cluster_id: ClusterId = "ClusterId", required;
        signed_cert: Cert = "SignedCert", required;
        trust_anchor: Cert = "TrustAnchor", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    InitializeClusterResponse {
        state: ClusterState = "State";
        state_message: StateMessage = "StateMessage";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ModifyClusterRequest {
        hsm_type: HsmType = "HsmType";
        backup_retention_policy: BackupRetentionPolicy = "BackupRetentionPolicy";
        cluster_id: ClusterId = "ClusterId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ModifyClusterResponse {
        cluster: Cluster = "Cluster";
    }
}
