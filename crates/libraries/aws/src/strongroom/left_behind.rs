//! The shapes of ListLeftBehind.

use super::{EventMarker, EventTime, HolderType, PrincipalName, RecordCount, Text, TextList};
use crate::{list, structure};

list!(GivenAccessList of GivenAccess);
list!(KnownValueList of KnownValue);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListLeftBehindRequest {
        principal: PrincipalName = "Principal", required;
        id: PrincipalName = "Id";
        created: EventTime = "Created";
        marker: EventMarker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListLeftBehindResponse {
        values: KnownValueList = "Values", required;
        values_examined: Text = "ValuesExamined", required;
        access: GivenAccessList = "Access", required;
        access_examined: Text = "AccessExamined", required;
        regions: TextList = "Regions", required;
        incomplete_reasons: TextList = "IncompleteReasons", required;
        notes: TextList = "Notes", required;
        record_count: RecordCount = "RecordCount";
        next_marker: EventMarker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    KnownValue {
        kind: Text = "Type", required;
        name: Text = "Name", required;
        arn: Text = "Arn", required;
        region: Text = "Region", required;
        time: EventTime = "Time", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GivenAccess {
        what: Text = "What", required;
        owner: Text = "Of", required;
        owner_kind: HolderType = "OfType";
        time: EventTime = "Time", required;
    }
}
