//! The credential report of an account.

use super::DateType;
use crate::shape::{NoOutput, OperationModel};
use crate::{blob, enumeration, structure, text};

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<NoOutput, GenerateCredentialReportResponse>("GenerateCredentialReport"),
    OperationModel::new::<NoOutput, GetCredentialReportResponse>("GetCredentialReport"),
];

blob!(ReportContentType);
text!(ReportStateDescriptionType);
enumeration!(ReportFormatType { Csv = "text/csv" });
enumeration!(ReportStateType { Started = "STARTED", InProgress = "INPROGRESS", Complete = "COMPLETE" });

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GenerateCredentialReportResponse {
        state: ReportStateType = "State";
        description: ReportStateDescriptionType = "Description";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetCredentialReportResponse {
        content: ReportContentType = "Content";
        report_format: ReportFormatType = "ReportFormat";
        generated_time: DateType = "GeneratedTime";
    }
}
