use strongroom_base::hex;

use super::{DeviceHolderRecord, HeldDeviceRecord, MfaDeviceRecord};
use crate::storage::records::{Millis, Record, TagRecord};

#[test]
fn device_record_bytes_do_not_change() {
    let device = MfaDeviceRecord {
        account: "123456789012".parse().unwrap(),
        name: "/n".into(),
        created: Millis(1),
        token: vec![1, 2],
        tags: vec![TagRecord {
            key: "k".into(),
            value: "v".into(),
        }],
        holder: Some(DeviceHolderRecord {
            user: "u".into(),
            since: Millis(2),
        }),
        last_step: 3,
        steps_ahead: -1,
        wrong_codes: 4,
        paused_until: Some(Millis(5)),
    };
    let golden = "018a6c313233343536373839303132622f6e014201028182616b61768261750203200405";
    assert_eq!(hex::encode(&device.to_bytes()), golden);
    assert_eq!(MfaDeviceRecord::from_bytes(&device.to_bytes()), Ok(device));
    let held = HeldDeviceRecord { name: "/n".into() };
    assert_eq!(hex::encode(&held.to_bytes()), "0181622f6e");
    assert_eq!(HeldDeviceRecord::from_bytes(&held.to_bytes()), Ok(held));
}
