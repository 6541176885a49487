//! Backups of clusters.

use super::{
    BackupArn, BackupId, Boolean, ClusterId, ClusterMode, Filters, HsmType, NextToken, Region,
    TagList, Timestamp,
};
use crate::{enumeration, integer, list, structure};

integer!(BackupsMaxSize, 1..=50);
list!(Backups of Backup);

enumeration!(BackupState {
    CreateInProgress = "CREATE_IN_PROGRESS",
    Ready = "READY",
    Deleted = "DELETED",
    PendingDeletion = "PENDING_DELETION",
});

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Backup {
        backup_id: BackupId = "BackupId", required;
        backup_arn: BackupArn = "BackupArn";
        backup_state: BackupState = "BackupState";
        cluster_id: ClusterId = "ClusterId";
        create_timestamp: Timestamp = "CreateTimestamp";
        copy_timestamp: Timestamp = "CopyTimestamp";
        never_expires: Boolean = "NeverExpires";
        source_region: Region = "SourceRegion";
        source_backup: BackupId = "SourceBackup";
        source_cluster: ClusterId = "SourceCluster";
        delete_timestamp: Timestamp = "DeleteTimestamp";
        tag_list: TagList = "TagList";
        hsm_type: HsmType = "HsmType";
        mode: ClusterMode = "Mode";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CopyBackupToRegionRequest {
        destination_region: Region = "DestinationRegion", required;
        backup_id: BackupId = "BackupId", required;
        tag_list: TagList = "TagList";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DestinationBackup {
        create_timestamp: Timestamp = "CreateTimestamp";
        source_region: Region = "SourceRegion";
        source_backup: BackupId = "SourceBackup";
        source_cluster: ClusterId = "SourceCluster";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CopyBackupToRegionResponse {
        destination_backup: DestinationBackup = "DestinationBackup";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteBackupRequest {
        backup_id: BackupId = "BackupId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteBackupResponse {
        backup: Backup = "Backup";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RestoreBackupRequest {
        backup_id: BackupId = "BackupId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RestoreBackupResponse {
        backup: Backup = "Backup";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeBackupsRequest {
        next_token: NextToken = "NextToken";
        max_results: BackupsMaxSize = "MaxResults";
        filters: Filters = "Filters";
        shared: Boolean = "Shared";
        sort_ascending: Boolean = "SortAscending";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeBackupsResponse {
        backups: Backups = "Backups";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ModifyBackupAttributesRequest {
        backup_id: BackupId = "BackupId", required;
        never_expires: Boolean = "NeverExpires", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ModifyBackupAttributesResponse {
        backup: Backup = "Backup";
    }
}
