//! The shapes of DescribeClusterStatus.

use super::{EventTime, HealthConditionList, Switch, Text};
use crate::{list, structure};

list!(CertificateFileList of CertificateFile);
list!(NodeDescriptionList of NodeDescription);
list!(StatusLineList of StatusLine);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeClusterStatusRequest {
        includes_lines: Switch = "IncludeLines";
    }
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
        lines: StatusLineList = "Lines";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    NodeReport {
        conditions: HealthConditionList = "Conditions", required;
        certificates: CertificateFileList = "Certificates", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    NodeLines {
        lines: StatusLineList = "Lines", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    StatusLine {
        label: Text = "Label", required;
        text: Text = "Text", required;
        is_detail: Switch = "Detail", required;
    }
}

impl StatusLine {
    /// Returns a line that begins a topic.
    pub fn new(label: &str, text: impl Into<Text>) -> Self {
        Self {
            label: label.into(),
            text: text.into(),
            is_detail: Switch(false),
        }
    }

    /// Returns a line that continues the topic of the one before it.
    pub fn detail(label: &str, text: impl Into<Text>) -> Self {
        Self {
            is_detail: Switch(true),
            ..Self::new(label, text)
        }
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
