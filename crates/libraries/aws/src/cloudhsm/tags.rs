//! Tags of clusters and backups.

use super::{NextToken, patterns};
use crate::{integer, list, structure, text};

text!(
    TagKey,
    1..=128,
    r"^([\p{L}\p{Z}\p{N}_.:/=+\-@]*)$",
    patterns::is_tag
);
text!(
    TagValue,
    0..=256,
    r"^([\p{L}\p{Z}\p{N}_.:/=+\-@]*)$",
    patterns::is_tag
);
text!(
    ResourceId,
    "(?:cluster|backup)-[2-7a-zA-Z]{11,16}",
    patterns::is_resource_id
);
integer!(MaxSize, 1..=100);
list!(TagList of Tag, 1..=50);
list!(TagKeyList of TagKey, 1..=50);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tag {
        key: TagKey = "Key", required;
        value: TagValue = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagResourceRequest {
        resource_id: ResourceId = "ResourceId", required;
        tag_list: TagList = "TagList", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    TagResourceResponse {
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagResourceRequest {
        resource_id: ResourceId = "ResourceId", required;
        tag_key_list: TagKeyList = "TagKeyList", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UntagResourceResponse {
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsRequest {
        resource_id: ResourceId = "ResourceId", required;
        next_token: NextToken = "NextToken";
        max_results: MaxSize = "MaxResults";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsResponse {
        tag_list: TagList = "TagList", required;
        next_token: NextToken = "NextToken";
    }
}
