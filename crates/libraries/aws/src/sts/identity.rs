//! Who calls, whose an access key is, and why a call was denied.

use super::{AccessKeyIdType, ArnType};
use crate::{structure, text};

text!(AccountType);
text!(DecodedMessageType);
text!(EncodedMessageType, 1..=10240);
text!(UserIdType);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetCallerIdentityRequest {}
}

// AWS writes the ARN first.
structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetCallerIdentityResponse {
        arn: ArnType = "Arn";
        user_id: UserIdType = "UserId";
        account: AccountType = "Account";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetAccessKeyInfoRequest {
        access_key_id: AccessKeyIdType = "AccessKeyId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetAccessKeyInfoResponse {
        account: AccountType = "Account";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DecodeAuthorizationMessageRequest {
        encoded_message: EncodedMessageType = "EncodedMessage", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DecodeAuthorizationMessageResponse {
        decoded_message: DecodedMessageType = "DecodedMessage";
    }
}
