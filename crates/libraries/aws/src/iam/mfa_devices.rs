//! Devices for a second factor.

use super::{
    BooleanType, DateType, ExistingUserNameType, MarkerType, MaxItemsType, PathType,
    ResponseMarkerType, TagKeyListType, TagListType, User, UserNameType,
};
use crate::patterns::{is_digits, is_external_id, is_latin, is_name};
use crate::shape::{NoOutput, OperationModel};
use crate::{blob, enumeration, list, map, structure, text};

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<CreateVirtualMFADeviceRequest, CreateVirtualMFADeviceResponse>(
        "CreateVirtualMFADevice",
    ),
    OperationModel::new::<DeactivateMFADeviceRequest, NoOutput>("DeactivateMFADevice"),
    OperationModel::new::<DeleteVirtualMFADeviceRequest, NoOutput>("DeleteVirtualMFADevice"),
    OperationModel::new::<EnableMFADeviceRequest, NoOutput>("EnableMFADevice"),
    OperationModel::new::<GetMFADeviceRequest, GetMFADeviceResponse>("GetMFADevice"),
    OperationModel::new::<ListMFADeviceTagsRequest, ListMFADeviceTagsResponse>("ListMFADeviceTags"),
    OperationModel::new::<ListMFADevicesRequest, ListMFADevicesResponse>("ListMFADevices"),
    OperationModel::new::<ListVirtualMFADevicesRequest, ListVirtualMFADevicesResponse>(
        "ListVirtualMFADevices",
    ),
    OperationModel::new::<ResyncMFADeviceRequest, NoOutput>("ResyncMFADevice"),
    OperationModel::new::<TagMFADeviceRequest, NoOutput>("TagMFADevice"),
    OperationModel::new::<UntagMFADeviceRequest, NoOutput>("UntagMFADevice"),
];

text!(AuthenticationCodeType, 6..=6, r"[\d]+", |text| {
    !text.is_empty() && is_digits(text)
});
text!(CertificationKeyType, 1..=128, r"[\u0020-\u00FF]+", is_latin);
text!(
    CertificationValueType,
    1..=32,
    r"[\u0020-\u00FF]+",
    is_latin
);
text!(SerialNumberType, 9..=256, r"[\w+=/:,.@-]+", |text| {
    !text.is_empty() && is_external_id(text)
});
text!(VirtualMFADeviceName, 1.., r"[\w+=,.@-]+", is_name);
blob!(secret BootstrapDatum);

enumeration!(AssignmentStatusType {
    Assigned = "Assigned",
    Unassigned = "Unassigned",
    Any = "Any",
});

list!(MfaDeviceListType of MFADevice);
list!(secret VirtualMFADeviceListType of VirtualMFADevice);
map!(CertificationMapType, CertificationKeyType => CertificationValueType);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    MFADevice {
        user_name: UserNameType = "UserName", required;
        serial_number: SerialNumberType = "SerialNumber", required;
        enable_date: DateType = "EnableDate", required;
    }
}

structure! {
    VirtualMFADevice {
        serial_number: SerialNumberType = "SerialNumber", required;
        base_32_string_seed: BootstrapDatum = "Base32StringSeed";
        qr_code_png: BootstrapDatum = "QRCodePNG";
        user: User = "User";
        enable_date: DateType = "EnableDate";
        tags: TagListType = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateVirtualMFADeviceRequest {
        path: PathType = "Path";
        virtual_mfa_device_name: VirtualMFADeviceName = "VirtualMFADeviceName", required;
        tags: TagListType = "Tags";
    }
}

structure! {
    CreateVirtualMFADeviceResponse {
        virtual_mfa_device: VirtualMFADevice = "VirtualMFADevice", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeactivateMFADeviceRequest {
        user_name: ExistingUserNameType = "UserName";
        serial_number: SerialNumberType = "SerialNumber", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteVirtualMFADeviceRequest {
        serial_number: SerialNumberType = "SerialNumber", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    EnableMFADeviceRequest {
        user_name: ExistingUserNameType = "UserName", required;
        serial_number: SerialNumberType = "SerialNumber", required;
        authentication_code_1: AuthenticationCodeType = "AuthenticationCode1", required;
        authentication_code_2: AuthenticationCodeType = "AuthenticationCode2", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ResyncMFADeviceRequest {
        user_name: ExistingUserNameType = "UserName", required;
        serial_number: SerialNumberType = "SerialNumber", required;
        authentication_code_1: AuthenticationCodeType = "AuthenticationCode1", required;
        authentication_code_2: AuthenticationCodeType = "AuthenticationCode2", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetMFADeviceRequest {
        serial_number: SerialNumberType = "SerialNumber", required;
        user_name: UserNameType = "UserName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetMFADeviceResponse {
        user_name: UserNameType = "UserName";
        serial_number: SerialNumberType = "SerialNumber", required;
        enable_date: DateType = "EnableDate";
        certifications: CertificationMapType = "Certifications";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListMFADevicesRequest {
        user_name: ExistingUserNameType = "UserName";
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListMFADevicesResponse {
        mfa_devices: MfaDeviceListType = "MFADevices", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListVirtualMFADevicesRequest {
        assignment_status: AssignmentStatusType = "AssignmentStatus";
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    ListVirtualMFADevicesResponse {
        virtual_mfa_devices: VirtualMFADeviceListType = "VirtualMFADevices", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagMFADeviceRequest {
        serial_number: SerialNumberType = "SerialNumber", required;
        tags: TagListType = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagMFADeviceRequest {
        serial_number: SerialNumberType = "SerialNumber", required;
        tag_keys: TagKeyListType = "TagKeys", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListMFADeviceTagsRequest {
        serial_number: SerialNumberType = "SerialNumber", required;
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListMFADeviceTagsResponse {
        tags: TagListType = "Tags", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}
