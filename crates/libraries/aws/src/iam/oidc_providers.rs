//! Providers of OpenID Connect identities.

use super::{
    ArnType, BooleanType, DateType, MarkerType, MaxItemsType, ResponseMarkerType, TagKeyListType,
    TagListType,
};
use crate::shape::{NoOutput, OperationModel};
use crate::{list, structure, text};

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<AddClientIDToOpenIDConnectProviderRequest, NoOutput>(
        "AddClientIDToOpenIDConnectProvider",
    ),
    OperationModel::new::<CreateOpenIDConnectProviderRequest, CreateOpenIDConnectProviderResponse>(
        "CreateOpenIDConnectProvider",
    ),
    OperationModel::new::<DeleteOpenIDConnectProviderRequest, NoOutput>(
        "DeleteOpenIDConnectProvider",
    ),
    OperationModel::new::<GetOpenIDConnectProviderRequest, GetOpenIDConnectProviderResponse>(
        "GetOpenIDConnectProvider",
    ),
    OperationModel::new::<
        ListOpenIDConnectProviderTagsRequest,
        ListOpenIDConnectProviderTagsResponse,
    >("ListOpenIDConnectProviderTags"),
    OperationModel::new::<ListOpenIDConnectProvidersRequest, ListOpenIDConnectProvidersResponse>(
        "ListOpenIDConnectProviders",
    ),
    OperationModel::new::<RemoveClientIDFromOpenIDConnectProviderRequest, NoOutput>(
        "RemoveClientIDFromOpenIDConnectProvider",
    ),
    OperationModel::new::<TagOpenIDConnectProviderRequest, NoOutput>("TagOpenIDConnectProvider"),
    OperationModel::new::<UntagOpenIDConnectProviderRequest, NoOutput>(
        "UntagOpenIDConnectProvider",
    ),
    OperationModel::new::<UpdateOpenIDConnectProviderThumbprintRequest, NoOutput>(
        "UpdateOpenIDConnectProviderThumbprint",
    ),
];

text!(ClientIDType, 1..=255);
text!(OpenIDConnectProviderUrlType, 1..=255);
text!(ContextProviderSourceKeyType, 1..=128);
text!(ContextProviderTargetKeyType, 1..=128);
text!(IdentityCenterInstanceArnType, 10..=1224);
text!(IdentityStoreArnType, 62..=93);
text!(SubjectTypeValueType, 0..=128);
text!(ThumbprintType, 40..=40);

list!(ClientIDListType of ClientIDType);
list!(OpenIDConnectProviderListType of OpenIDConnectProviderListEntry);
list!(KeyDefinitionListType of ContextProviderKeyDefinition, 0..=10);
list!(ThumbprintListType of ThumbprintType);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ContextProviderKeyDefinition {
        source_key: ContextProviderSourceKeyType = "SourceKey", required;
        target_key: ContextProviderTargetKeyType = "TargetKey";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ContextProvider {
        key_definition_list: KeyDefinitionListType = "KeyDefinitionList";
        subject_source_key: ContextProviderSourceKeyType = "SubjectSourceKey", required;
        subject_type_value: SubjectTypeValueType = "SubjectTypeValue";
        subject_type_source_key: ContextProviderSourceKeyType = "SubjectTypeSourceKey";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    OpenIDConnectProviderListEntry {
        arn: ArnType = "Arn";
        is_trusted_identity_propagation_enabled: BooleanType = "IsTrustedIdentityPropagationEnabled";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateOpenIDConnectProviderRequest {
        url: OpenIDConnectProviderUrlType = "Url", required;
        client_id_list: ClientIDListType = "ClientIDList";
        thumbprint_list: ThumbprintListType = "ThumbprintList";
        tags: TagListType = "Tags";
        context_provider: ContextProvider = "ContextProvider";
        identity_center_instance_arn: IdentityCenterInstanceArnType = "IdentityCenterInstanceArn";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateOpenIDConnectProviderResponse {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn";
        tags: TagListType = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetOpenIDConnectProviderRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetOpenIDConnectProviderResponse {
        url: OpenIDConnectProviderUrlType = "Url";
        client_id_list: ClientIDListType = "ClientIDList";
        thumbprint_list: ThumbprintListType = "ThumbprintList";
        create_date: DateType = "CreateDate";
        tags: TagListType = "Tags";
        context_provider: ContextProvider = "ContextProvider";
        identity_center_instance_arn: IdentityCenterInstanceArnType = "IdentityCenterInstanceArn";
        identity_store_arn: IdentityStoreArnType = "IdentityStoreArn";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListOpenIDConnectProvidersRequest {}
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListOpenIDConnectProvidersResponse {
        open_id_connect_provider_list: OpenIDConnectProviderListType = "OpenIDConnectProviderList";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteOpenIDConnectProviderRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddClientIDToOpenIDConnectProviderRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
        client_id: ClientIDType = "ClientID", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveClientIDFromOpenIDConnectProviderRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
        client_id: ClientIDType = "ClientID", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateOpenIDConnectProviderThumbprintRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
        thumbprint_list: ThumbprintListType = "ThumbprintList", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagOpenIDConnectProviderRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
        tags: TagListType = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagOpenIDConnectProviderRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
        tag_keys: TagKeyListType = "TagKeys", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListOpenIDConnectProviderTagsRequest {
        open_id_connect_provider_arn: ArnType = "OpenIDConnectProviderArn", required;
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListOpenIDConnectProviderTagsResponse {
        tags: TagListType = "Tags", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}
