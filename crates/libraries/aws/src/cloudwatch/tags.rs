//! TagResource, UntagResource and ListTagsForResource.

use crate::{list, structure, text};

text!(AmazonResourceName, 1..=1024);
text!(TagKey, 1..=128);
text!(TagValue, 0..=256);

list!(TagKeyList of TagKey);
list!(TagList of Tag);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagResourceInput {
        resource_arn: AmazonResourceName = "ResourceARN", required;
        tags: TagList = "Tags", required;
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
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    TagResourceOutput {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagResourceInput {
        resource_arn: AmazonResourceName = "ResourceARN", required;
        tag_keys: TagKeyList = "TagKeys", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UntagResourceOutput {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsForResourceInput {
        resource_arn: AmazonResourceName = "ResourceARN", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListTagsForResourceOutput {
        tags: TagList = "Tags";
    }
}
