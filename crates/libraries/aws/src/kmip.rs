//! The messages between the KMIP gateway and the service: one AWS JSON 1.1 call for each batch item.
//!
//! Enumerations keep KMIP's numbers, and the service validates them. The gateway handles versions,
//! batches, the ID placeholder, Query and DiscoverVersions. The operations that KMIP lacks are for
//! administrators, who send them as signed requests.

mod client;
mod value;

pub use client::{Client, PRINCIPAL, READY_PATH, socket_account, socket_principal};
pub use value::{Scalar, Value};

use crate::error::service_exceptions;
use crate::resource_type::ResourceType;
use crate::shape::OperationModel;
use crate::{blob, boolean, integer, list, long, structure, text, timestamp};

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "Kmip";
/// The service's name in credential scopes, ARNs and actions.
pub const SIGNING_NAME: &str = "kmip";
/// The user tag that names a client's space. The default is the user's name.
pub const SPACE_TAG: &str = "kmip:space";
/// The user tag that names the KMS key of a client's new objects, unless its space has one.
pub const KEY_TAG: &str = "kmip:key";
/// The KMS key for which neither a space nor a tag names another.
pub const DEFAULT_KEY: &str = "alias/aws/kmip";
/// The KMS operations that a client needs on the key of its space.
pub const KMS_OPERATIONS: [&str; 3] = ["Decrypt", "Encrypt", "GenerateDataKeyWithoutPlaintext"];
/// The Key Format Type of an opaque object, which has none. Its `SecretDataType` is its Opaque Data
/// Type. A release without opaque objects refuses this format, and so cannot misread one.
pub const NO_FORMAT: Enumeration = Enumeration(0);
/// The upper bound of [`Material`].
pub const MATERIAL_BYTES_MAX: usize = 32 << 10;

pub(crate) const OBJECT: ResourceType = ResourceType {
    service: SIGNING_NAME,
    kind: "object",
    name: "AWS::KMIP::Object",
    path_members: &[],
    batch_member: None,
};

service_exceptions! {
    /// A Result Reason of KMIP.
    KmipException;
    Common 400 {
        AuthenticationNotSuccessful = "AuthenticationNotSuccessful",
        CryptographicFailure = "CryptographicFailure",
        FeatureNotSupported = "FeatureNotSupported",
        GeneralFailure = "GeneralFailure",
        IllegalOperation = "IllegalOperation",
        InvalidField = "InvalidField",
        ItemNotFound = "ItemNotFound",
        KeyFormatTypeNotSupported = "KeyFormatTypeNotSupported",
        MissingData = "MissingData",
        NotExtractable = "NotExtractable",
        PermissionDenied = "PermissionDenied",
        Sensitive = "Sensitive",
    }
}

blob!(secret Data, 0..=65536);
blob!(secret Material, 1..=32768);
blob!(AssociatedData, 0..=16384);
blob!(ShortBytes, 0..=256);
boolean!(Flag);
integer!(Count, 0..);
long!(Enumeration, 0..);
long!(Seconds, 0..);
text!(AttributeName, 1..=256);
text!(Text, 0..=1024);
text!(UniqueIdentifier, 0..=256);
timestamp!(Time);
list!(AttributeList of Attribute, 0..=128);
list!(AttributeNameList of AttributeName, 0..=128);
list!(ClientSummaryList of ClientSummary);
list!(ObjectSummaryList of ObjectSummary);
list!(TextList of Text);
list!(UniqueIdentifierList of UniqueIdentifier);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Attribute {
        name: AttributeName = "Name", required;
        index: Count = "Index";
        value: Value = "Value", required;
    }
}

structure! {
    ManagedObject {
        object_type: Enumeration = "ObjectType", required;
        secret_data_type: Enumeration = "SecretDataType";
        key_format_type: Enumeration = "KeyFormatType", required;
        material: Material = "Material", required;
        algorithm: Enumeration = "Algorithm";
        length: Count = "Length";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CryptographicParameters {
        block_cipher_mode: Enumeration = "BlockCipherMode";
        padding_method: Enumeration = "PaddingMethod";
        algorithm: Enumeration = "Algorithm";
        random_iv: Flag = "RandomIv";
        iv_length: Count = "IvLength";
        tag_length: Count = "TagLength";
    }
}

structure! {
    ObjectRequest {
        id: UniqueIdentifier = "UniqueIdentifier", required;
    }
}

structure! {
    ObjectResponse {
        id: UniqueIdentifier = "UniqueIdentifier", required;
    }
}

structure! {
    ObjectAttribute {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        attribute: Attribute = "Attribute", required;
    }
}

structure! {
    DeleteAttributeRequest {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        name: AttributeName = "Name", required;
        index: Count = "Index";
    }
}

structure! {
    CreateRequest {
        object_type: Enumeration = "ObjectType", required;
        attributes: AttributeList = "Attributes", required;
    }
}

structure! {
    CreateKeyPairRequest {
        common: AttributeList = "CommonAttributes", required;
        private: AttributeList = "PrivateKeyAttributes", required;
        public: AttributeList = "PublicKeyAttributes", required;
    }
}

structure! {
    CreateKeyPairResponse {
        private: UniqueIdentifier = "PrivateKeyUniqueIdentifier", required;
        public: UniqueIdentifier = "PublicKeyUniqueIdentifier", required;
    }
}

structure! {
    RegisterRequest {
        object: ManagedObject = "Object", required;
        attributes: AttributeList = "Attributes", required;
    }
}

structure! {
    LocateRequest {
        maximum_items: Count = "MaximumItems";
        offset_items: Count = "OffsetItems";
        storage_status_mask: Count = "StorageStatusMask";
        attributes: AttributeList = "Attributes", required;
    }
}

structure! {
    LocateResponse {
        located_items: Count = "LocatedItems";
        ids: UniqueIdentifierList = "UniqueIdentifiers", required;
    }
}

structure! {
    GetRequest {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        key_format_type: Enumeration = "KeyFormatType";
    }
}

structure! {
    GetResponse {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        object: ManagedObject = "Object", required;
    }
}

structure! {
    GetAttributesRequest {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        names: AttributeNameList = "Names", required;
    }
}

structure! {
    GetAttributesResponse {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        attributes: AttributeList = "Attributes", required;
    }
}

structure! {
    GetAttributeListResponse {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        names: AttributeNameList = "Names", required;
    }
}

structure! {
    RevokeRequest {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        reason_code: Enumeration = "ReasonCode", required;
        message: Text = "Message";
        compromise_occurrence_date: Seconds = "CompromiseOccurrenceDate";
    }
}

structure! {
    CipherRequest {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        parameters: CryptographicParameters = "Parameters";
        data: Data = "Data", required;
        iv: ShortBytes = "Iv";
        associated_data: AssociatedData = "AssociatedData";
        tag: ShortBytes = "Tag";
    }
}

structure! {
    CipherResponse {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        data: Data = "Data", required;
        iv: ShortBytes = "Iv";
        tag: ShortBytes = "Tag";
    }
}

structure! {
    ListObjectsRequest {
        space: Text = "Space";
        key_arn: Text = "KeyArn";
        marker: Text = "Marker";
    }
}

structure! {
    ListObjectsResponse {
        objects: ObjectSummaryList = "Objects", required;
        next_marker: Text = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ObjectSummary {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        space: Text = "Space", required;
        names: TextList = "Names", required;
        object_type: Text = "ObjectType", required;
        state: Text = "State", required;
        key_arn: Text = "KeyArn", required;
        creation_date: Time = "CreationDate", required;
        deletion_date: Time = "DeletionDate";
        locks: TextList = "Locks";
    }
}

structure! {
    RestoreObjectRequest {
        object: Text = "Object", required;
        name: Text = "Name";
        activate: Flag = "Activate";
        unlock: TextList = "Unlock";
    }
}

structure! {
    ObjectSummaryResponse {
        object: ObjectSummary = "Object", required;
    }
}

structure! {
    ObjectReference {
        object: Text = "Object", required;
    }
}

structure! {
    RenameObjectRequest {
        object: Text = "Object", required;
        name: Text = "Name", required;
    }
}

structure! {
    RevokeObjectRequest {
        object: Text = "Object", required;
        compromised: Flag = "Compromised";
    }
}

structure! {
    ListSpacesRequest {
        marker: Text = "Marker";
    }
}

structure! {
    ListSpacesResponse {
        spaces: TextList = "Spaces", required;
        next_marker: Text = "NextMarker";
    }
}

structure! {
    DescribeSpaceRequest {
        space: Text = "Space", required;
    }
}

structure! {
    DescribeSpaceResponse {
        key_arn: Text = "KeyArn";
        object_keys: TextList = "ObjectKeyArns", required;
        clients: ClientSummaryList = "Clients", required;
        gateway_regions: TextList = "GatewayRegions", required;
        // Whether the space has objects in any Region.
        has_objects: Flag = "HasObjects";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ClientSummary {
        user_name: Text = "UserName", required;
        key_tag: Text = "KeyTag";
        key_arn: Text = "KeyArn";
    }
}

structure! {
    UpdateSpaceRequest {
        space: Text = "Space", required;
        key_id: Text = "KeyId", required;
        previous_key_arn: Text = "PreviousKeyArn";
    }
}

structure! {
    UpdateSpaceResponse {
        key_arn: Text = "KeyArn", required;
    }
}

structure! {
    CheckClientRequest {
        space: Text = "Space", required;
        user_name: Text = "UserName", required;
        key_id: Text = "KeyId", required;
    }
}

structure! {
    CheckClientResponse {
        obstacle: Text = "Obstacle";
    }
}

/// The operations that are served.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<ObjectRequest, ObjectResponse>("Activate"),
    OperationModel::new::<ObjectAttribute, ObjectAttribute>("AddAttribute"),
    OperationModel::new::<CheckClientRequest, CheckClientResponse>("CheckClient"),
    OperationModel::new::<CreateRequest, ObjectResponse>("Create"),
    OperationModel::new::<CreateKeyPairRequest, CreateKeyPairResponse>("CreateKeyPair"),
    OperationModel::new::<CipherRequest, CipherResponse>("Decrypt"),
    OperationModel::new::<DeleteAttributeRequest, ObjectAttribute>("DeleteAttribute"),
    OperationModel::new::<DescribeSpaceRequest, DescribeSpaceResponse>("DescribeSpace"),
    OperationModel::new::<ObjectRequest, ObjectResponse>("Destroy"),
    OperationModel::new::<ObjectReference, ObjectSummaryResponse>("DestroyObject"),
    OperationModel::new::<CipherRequest, CipherResponse>("Encrypt"),
    OperationModel::new::<GetRequest, GetResponse>("Get"),
    OperationModel::new::<ObjectRequest, GetAttributeListResponse>("GetAttributeList"),
    OperationModel::new::<GetAttributesRequest, GetAttributesResponse>("GetAttributes"),
    OperationModel::new::<ListObjectsRequest, ListObjectsResponse>("ListObjects"),
    OperationModel::new::<ListSpacesRequest, ListSpacesResponse>("ListSpaces"),
    OperationModel::new::<LocateRequest, LocateResponse>("Locate"),
    OperationModel::new::<ObjectAttribute, ObjectAttribute>("ModifyAttribute"),
    OperationModel::new::<ObjectReference, ObjectSummaryResponse>("MoveObject"),
    OperationModel::new::<RegisterRequest, ObjectResponse>("Register"),
    OperationModel::new::<RenameObjectRequest, ObjectSummaryResponse>("RenameObject"),
    OperationModel::new::<RestoreObjectRequest, ObjectSummaryResponse>("RestoreObject"),
    OperationModel::new::<RevokeRequest, ObjectResponse>("Revoke"),
    OperationModel::new::<RevokeObjectRequest, ObjectSummaryResponse>("RevokeObject"),
    OperationModel::new::<UpdateSpaceRequest, UpdateSpaceResponse>("UpdateSpace"),
];

/// Returns the Result Reason (KMIP 1.4 §9.1.3.2.29) for the `__type` of an error.
pub fn result_reason(error: &str) -> u32 {
    match (KmipException::named(error), error) {
        (Some(KmipException::ItemNotFound), _) => 0x01,
        (Some(KmipException::AuthenticationNotSuccessful), _) => 0x03,
        (Some(KmipException::MissingData), _) => 0x06,
        (Some(KmipException::InvalidField), _) => 0x07,
        (Some(KmipException::FeatureNotSupported), _) => 0x08,
        (Some(KmipException::CryptographicFailure), _) => 0x0A,
        (Some(KmipException::IllegalOperation), _) => 0x0B,
        (Some(KmipException::PermissionDenied), _) | (None, "AccessDeniedException") => 0x0C,
        (Some(KmipException::KeyFormatTypeNotSupported), _) => 0x10,
        (Some(KmipException::Sensitive), _) => 0x16,
        (Some(KmipException::NotExtractable), _) => 0x17,
        (Some(KmipException::GeneralFailure) | None, _) => 0x100,
    }
}
