//! The shapes of SearchKeys, the key inventory.

use super::{Marker, SearchText, Text, TextList};
use crate::kms::{BooleanType, DateType, KeyMetadata, RotationPeriodInDaysType, TagList};
use crate::{integer, list, structure, text};

integer!(InventoryCount);
integer!(InventoryPageSize, 1..=1000);
text!(KeyFilterValue, 1..=2048);
list!(InventoryKeyList of InventoryKey);
list!(KeyFilterList of KeyFilter, 0..=20);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    KeyFilter {
        name: SearchText = "Name", required;
        value: KeyFilterValue = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SearchKeysRequest {
        filters: KeyFilterList = "Filters";
        sort_by: SearchText = "SortBy";
        descending: BooleanType = "Descending";
        limit: InventoryPageSize = "Limit";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SearchKeysResponse {
        keys: InventoryKeyList = "Keys", required;
        next_marker: Marker = "NextMarker";
        total: InventoryCount = "Total";
        matched: InventoryCount = "Matched";
        undetermined: InventoryCount = "Undetermined";
        quota: InventoryCount = "Quota";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    InventoryKey {
        key_id: Text = "KeyId", required;
        arn: Text = "Arn", required;
        metadata: KeyMetadata = "Metadata";
        aliases: TextList = "Aliases";
        tags: TagList = "Tags";
        rotation_enabled: BooleanType = "RotationEnabled";
        rotation_period_in_days: RotationPeriodInDaysType = "RotationPeriodInDays";
        next_rotation_date: DateType = "NextRotationDate";
        material_date: DateType = "MaterialDate";
        last_used_date: DateType = "LastUsedDate";
        denied: TextList = "Denied", required;
        damaged: BooleanType = "Damaged";
    }
}
