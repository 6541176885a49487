//! Tags of certificate authorities.

use super::{Arn, MaxResults, NextToken, TagList};
use crate::structure;

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsRequest {
        max_results: MaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListTagsResponse {
        next_token: NextToken = "NextToken";
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagCertificateAuthorityRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        tags: TagList = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagCertificateAuthorityRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        tags: TagList = "Tags", required;
    }
}
