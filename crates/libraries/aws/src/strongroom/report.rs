//! The shapes of GetKeyReport.

use super::{Switch, Text};
use crate::{enumeration, integer, list, structure, text};

integer!(ReportCount);
integer!(ReportDays, 1..=36500);
integer!(ReportPageSize, 1..=1000);
text!(ReportMarker, 1..=65536);
enumeration!(ReportFormat { Csv = "csv", Json = "json", Html = "html", Executive = "executive" });
list!(ReportFindingList of ReportFinding);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetKeyReportRequest {
        format: ReportFormat = "Format";
        unused_days: ReportDays = "UnusedDays";
        rotation_days: ReportDays = "RotationDays";
        is_preview: Switch = "Preview";
        limit: ReportPageSize = "Limit";
        marker: ReportMarker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetKeyReportResponse {
        content: Text = "Content";
        findings: ReportFindingList = "Findings";
        keys_done: ReportCount = "KeysDone", required;
        keys_total: ReportCount = "KeysTotal";
        summary: Text = "Summary";
        next_marker: ReportMarker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ReportFinding {
        kind: Text = "Type", required;
        title: Text = "Title", required;
        severity: Text = "Severity", required;
        resource: Text = "Resource", required;
        name: Text = "Name", required;
        detail: Text = "Detail", required;
    }
}
