//! The members of requests and responses.

pub use crate::cloudtrail::Text;
use crate::patterns::is_tag_value;
use crate::{boolean, enumeration, integer, list, long, structure, text, timestamp};

boolean!(Boolean);
integer!(GetParametersByPathMaxResults, 1..=10);
integer!(MaxResults, 1..=50);
long!(PSParameterVersion);
text!(AllowedPattern, 0..=1024);
text!(NextToken);
text!(PSParameterName, 1..=2048);
text!(PSParameterSelector, 0..=128);
text!(ParameterDataType, 0..=128);
text!(ParameterDescription, 0..=1024);
text!(ParameterKeyId, 1..=256, r"^([a-zA-Z0-9:/_-]+)$", is_key_id);
text!(ParameterLabel, 1..=100);
text!(ParameterPolicies, 1..=4096);
text!(
    ParameterStringFilterKey,
    1..=132,
    r"^(tag:.+|Name|Type|KeyId|Path|Label|Tier|DataType)$",
    is_filter_key
);
text!(ParameterStringFilterValue, 1..=1024);
text!(ParameterStringQueryOption, 1..=10);
text!(ParametersFilterValue, 1..=1024);
text!(ResourceId);
text!(
    TagKey,
    1..=128,
    r"^([\p{L}\p{Z}\p{N}_.:/=+\-@]*)$",
    is_tag_value
);
text!(
    TagValue,
    0..=256,
    r"^([\p{L}\p{Z}\p{N}_.:/=+\-@]*)$",
    is_tag_value
);
text!(secret PSParameterValue);
timestamp!(DateTime);
list!(KeyList of TagKey);
list!(ParameterLabelList of ParameterLabel, 1..=10);
list!(ParameterMetadataList of ParameterMetadata);
list!(ParameterNameList of PSParameterName, 1..=10);
list!(ParameterPolicyList of ParameterInlinePolicy);
list!(ParameterStringFilterList of ParameterStringFilter);
list!(ParameterStringFilterValueList of ParameterStringFilterValue, 1..=50);
list!(ParametersFilterList of ParametersFilter);
list!(ParametersFilterValueList of ParametersFilterValue, 1..=50);
list!(TagList of Tag, 0..=1000);
list!(secret ParameterHistoryList of ParameterHistory);
list!(secret ParameterList of Parameter);

enumeration! {
    ParameterTier {
        Standard = "Standard",
        Advanced = "Advanced",
        IntelligentTiering = "Intelligent-Tiering",
    }
}

enumeration! {
    ParameterType {
        String = "String",
        StringList = "StringList",
        SecureString = "SecureString",
    }
}

enumeration! {
    ParametersFilterKey {
        Name = "Name",
        Type = "Type",
        KeyId = "KeyId",
    }
}

enumeration! {
    ResourceTypeForTagging {
        Document = "Document",
        ManagedInstance = "ManagedInstance",
        MaintenanceWindow = "MaintenanceWindow",
        Parameter = "Parameter",
        PatchBaseline = "PatchBaseline",
        OpsItem = "OpsItem",
        OpsMetadata = "OpsMetadata",
        Automation = "Automation",
        Association = "Association",
        CloudConnector = "CloudConnector",
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tag {
        key: TagKey = "Key", required;
        value: TagValue = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ParametersFilter {
        key: ParametersFilterKey = "Key", required;
        values: ParametersFilterValueList = "Values", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ParameterStringFilter {
        key: ParameterStringFilterKey = "Key", required;
        option: ParameterStringQueryOption = "Option";
        values: ParameterStringFilterValueList = "Values";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ParameterInlinePolicy {
        policy_text: Text = "PolicyText";
        policy_type: Text = "PolicyType";
        policy_status: Text = "PolicyStatus";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ParameterMetadata {
        name: PSParameterName = "Name";
        arn: Text = "ARN";
        kind: ParameterType = "Type";
        key_id: ParameterKeyId = "KeyId";
        last_modified_date: DateTime = "LastModifiedDate";
        last_modified_user: Text = "LastModifiedUser";
        description: ParameterDescription = "Description";
        allowed_pattern: AllowedPattern = "AllowedPattern";
        version: PSParameterVersion = "Version";
        tier: ParameterTier = "Tier";
        policies: ParameterPolicyList = "Policies";
        data_type: ParameterDataType = "DataType";
    }
}

structure! {
    Parameter {
        name: PSParameterName = "Name";
        kind: ParameterType = "Type";
        value: PSParameterValue = "Value";
        version: PSParameterVersion = "Version";
        selector: PSParameterSelector = "Selector";
        source_result: Text = "SourceResult";
        last_modified_date: DateTime = "LastModifiedDate";
        arn: Text = "ARN";
        data_type: ParameterDataType = "DataType";
    }
}

structure! {
    ParameterHistory {
        name: PSParameterName = "Name";
        kind: ParameterType = "Type";
        key_id: ParameterKeyId = "KeyId";
        last_modified_date: DateTime = "LastModifiedDate";
        last_modified_user: Text = "LastModifiedUser";
        description: ParameterDescription = "Description";
        value: PSParameterValue = "Value";
        allowed_pattern: AllowedPattern = "AllowedPattern";
        version: PSParameterVersion = "Version";
        labels: ParameterLabelList = "Labels";
        tier: ParameterTier = "Tier";
        policies: ParameterPolicyList = "Policies";
        data_type: ParameterDataType = "DataType";
    }
}

fn is_key_id(text: &str) -> bool {
    !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b":/_-".contains(&byte))
}

fn is_filter_key(text: &str) -> bool {
    text.strip_prefix("tag:").is_some_and(|key| !key.is_empty())
        || matches!(
            text,
            "Name" | "Type" | "KeyId" | "Path" | "Label" | "Tier" | "DataType"
        )
}
