//! Tags of ACME resources.

use super::{Arn, TagKey, TagList};
use crate::{list, structure};

list!(TagKeyList of TagKey, 1..=50);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsForResourceRequest {
        resource_arn: Arn = "ResourceArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListTagsForResourceResponse {
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagResourceRequest {
        resource_arn: Arn = "ResourceArn", required;
        tags: TagList = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagResourceRequest {
        resource_arn: Arn = "ResourceArn", required;
        tag_keys: TagKeyList = "TagKeys", required;
    }
}
