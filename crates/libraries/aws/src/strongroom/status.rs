//! The shapes of DescribeClusterStatus.

use super::{EventTime, HealthConditionList, Switch, Text};
use crate::{integer, list, structure};

integer!(StatusCount);
list!(CertificateFileList of CertificateFile);
list!(NodeDescriptionList of NodeDescription);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeClusterStatusRequest {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeClusterStatusResponse {
        nodes: NodeDescriptionList = "Nodes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    NodeDescription {
        name: Text = "Name";
        address: Text = "Address";
        zone: Text = "Zone";
        role: Text = "Role";
        state: Text = "State", required;
        version: Text = "Version";
        report: NodeReport = "Report";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    NodeReport {
        conditions: HealthConditionList = "Conditions", required;
        backup: BackupSummary = "Backup";
        journal: JournalSummary = "Journal";
        certificates: CertificateFileList = "Certificates", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    BackupSummary {
        target: Text = "Target", required;
        last: EventTime = "LastBackup";
        checked: EventTime = "Checked";
        restorable_until: EventTime = "RestorableUntil";
        shares_disk: Switch = "SharesDisk", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    JournalSummary {
        mode: Text = "Mode", required;
        last_file: EventTime = "LastFile";
        lag_milliseconds: StatusCount = "LagMilliseconds";
        uncopied_keys: StatusCount = "UncopiedKeys";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CertificateFile {
        file: Text = "File", required;
        usage: Text = "Usage", required;
        expires: EventTime = "Expires", required;
    }
}
