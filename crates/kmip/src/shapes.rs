//! The calls between gateway and service that carry material or create key pairs, and the list of all
//! calls. The other messages are in [`strongroom_aws::kmip`].

use strongroom_aws::kmip::{
    AttributeList, CheckClientRequest, CheckClientResponse, CipherRequest, CipherResponse, Count,
    CreateRequest, DeleteAttributeRequest, DescribeSpaceRequest, DescribeSpaceResponse,
    Enumeration, GetAttributeListResponse, GetAttributesRequest, GetAttributesResponse, GetRequest,
    ListObjectsRequest, ListObjectsResponse, LocateRequest, LocateResponse, ObjectAttribute,
    ObjectReference, ObjectRequest, ObjectResponse, ObjectSummaryResponse, RenameObjectRequest,
    RestoreObjectRequest, RevokeObjectRequest, RevokeRequest, UniqueIdentifier, UpdateSpaceRequest,
    UpdateSpaceResponse,
};
use strongroom_aws::shape::{OperationModel, Shape};
use strongroom_aws::{blob, structure};

/// The upper bound of [`Material`].
pub const MATERIAL_BYTES_MAX: usize = 32 << 10;

blob!(secret Material, 1..=32768);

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
    RegisterRequest {
        object: ManagedObject = "Object", required;
        attributes: AttributeList = "Attributes", required;
    }
}

structure! {
    GetResponse {
        id: UniqueIdentifier = "UniqueIdentifier", required;
        object: ManagedObject = "Object", required;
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

/// The operations that are served.
pub const OPERATIONS: &[OperationModel] = &[
    operation::<ObjectRequest, ObjectResponse>("Activate"),
    operation::<ObjectAttribute, ObjectAttribute>("AddAttribute"),
    operation::<CheckClientRequest, CheckClientResponse>("CheckClient"),
    operation::<CreateRequest, ObjectResponse>("Create"),
    operation::<CreateKeyPairRequest, CreateKeyPairResponse>("CreateKeyPair"),
    operation::<CipherRequest, CipherResponse>("Decrypt"),
    operation::<DeleteAttributeRequest, ObjectAttribute>("DeleteAttribute"),
    operation::<DescribeSpaceRequest, DescribeSpaceResponse>("DescribeSpace"),
    operation::<ObjectRequest, ObjectResponse>("Destroy"),
    operation::<ObjectReference, ObjectSummaryResponse>("DestroyObject"),
    operation::<CipherRequest, CipherResponse>("Encrypt"),
    operation::<GetRequest, GetResponse>("Get"),
    operation::<ObjectRequest, GetAttributeListResponse>("GetAttributeList"),
    operation::<GetAttributesRequest, GetAttributesResponse>("GetAttributes"),
    operation::<ListObjectsRequest, ListObjectsResponse>("ListObjects"),
    operation::<LocateRequest, LocateResponse>("Locate"),
    operation::<ObjectAttribute, ObjectAttribute>("ModifyAttribute"),
    operation::<ObjectReference, ObjectSummaryResponse>("MoveObject"),
    operation::<RegisterRequest, ObjectResponse>("Register"),
    operation::<RenameObjectRequest, ObjectSummaryResponse>("RenameObject"),
    operation::<RestoreObjectRequest, ObjectSummaryResponse>("RestoreObject"),
    operation::<RevokeRequest, ObjectResponse>("Revoke"),
    operation::<RevokeObjectRequest, ObjectSummaryResponse>("RevokeObject"),
    operation::<UpdateSpaceRequest, UpdateSpaceResponse>("UpdateSpace"),
];

const fn operation<Input: Shape, Output: Shape>(name: &'static str) -> OperationModel {
    OperationModel {
        name,
        input: Input::MODEL,
        output: Output::MODEL,
    }
}
