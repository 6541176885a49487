//! Instance profiles.

use minicbor::{Decode, Encode};

use super::{Entity, TagRecord};

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct InstanceProfileRecord {
    /// Name, path, unique id (`AIPA…`).
    #[n(0)]
    pub entity: Entity,
    /// Its tags, in the order they were added.
    #[n(1)]
    pub tags: Vec<TagRecord>,
    /// The unique id of its role, which cannot be deleted while it is in the profile.
    #[n(2)]
    pub role: Option<String>,
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::super::{Millis, Record};
    use super::*;

    #[test]
    fn bytes_do_not_change() {
        let profile = InstanceProfileRecord {
            entity: Entity {
                account: "123456789012".parse().unwrap(),
                name: "Web".into(),
                path: "/".into(),
                id: "AIPA".into(),
                created: Millis(1),
            },
            tags: vec![TagRecord {
                key: "k".into(),
                value: "v".into(),
            }],
            role: Some("AROA".into()),
        };
        let golden = "0183856c31323334353637383930313263576562612f644149504101\
                      8182616b61766441524f41";
        assert_eq!(hex::encode(&profile.to_bytes()), golden);
        let read = InstanceProfileRecord::from_bytes(&profile.to_bytes());
        assert_eq!(read, Ok(profile));
    }
}
