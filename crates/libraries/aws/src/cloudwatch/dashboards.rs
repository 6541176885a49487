//! The operations on dashboards.

use super::{NextToken, TagList};
use crate::{integer, list, structure, text, timestamp};

text!(DashboardArn);
text!(DashboardBody);
text!(DashboardName);
text!(DashboardNamePrefix);
text!(DataPath);
text!(Message);
integer!(Size);
timestamp!(LastModified);

list!(DashboardEntries of DashboardEntry);
list!(DashboardNames of DashboardName);
list!(DashboardValidationMessages of DashboardValidationMessage);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutDashboardInput {
        dashboard_name: DashboardName = "DashboardName", required;
        dashboard_body: DashboardBody = "DashboardBody", required;
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PutDashboardOutput {
        dashboard_validation_messages: DashboardValidationMessages = "DashboardValidationMessages";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DashboardValidationMessage {
        data_path: DataPath = "DataPath";
        message: Message = "Message";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetDashboardInput {
        dashboard_name: DashboardName = "DashboardName", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetDashboardOutput {
        dashboard_arn: DashboardArn = "DashboardArn";
        dashboard_body: DashboardBody = "DashboardBody";
        dashboard_name: DashboardName = "DashboardName";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListDashboardsInput {
        dashboard_name_prefix: DashboardNamePrefix = "DashboardNamePrefix";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListDashboardsOutput {
        dashboard_entries: DashboardEntries = "DashboardEntries";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DashboardEntry {
        dashboard_name: DashboardName = "DashboardName";
        dashboard_arn: DashboardArn = "DashboardArn";
        last_modified: LastModified = "LastModified";
        size: Size = "Size";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteDashboardsInput {
        dashboard_names: DashboardNames = "DashboardNames", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteDashboardsOutput {}
}
