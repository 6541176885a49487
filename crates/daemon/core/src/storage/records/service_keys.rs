//! The stored form of service-owned keys, which appear in no account's lists.

use minicbor::{Decode, Encode};

/// The key with which a service encrypts the data that it stores for its users.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ServiceKeyRecord {
    /// The service's principal, such as `s3.amazonaws.com`.
    #[n(0)]
    pub principal: String,
    /// Its key token: the key, encrypted by the key process.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub token: Vec<u8>,
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::super::Record;
    use super::ServiceKeyRecord;

    #[test]
    fn bytes_do_not_change() {
        let record = ServiceKeyRecord {
            principal: "s3".into(),
            token: vec![7],
        };
        assert_eq!(hex::encode(&record.to_bytes()), "01826273334107");
        assert_eq!(ServiceKeyRecord::from_bytes(&record.to_bytes()), Ok(record));
    }
}
