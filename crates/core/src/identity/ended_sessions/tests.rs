use super::EndedSessionsRecord;
use crate::storage::records::Record;

#[test]
fn the_mark_has_fixed_bytes() {
    let bytes = b"\x01\x80";
    assert_eq!(EndedSessionsRecord {}.to_bytes(), bytes);
    assert_eq!(
        EndedSessionsRecord::from_bytes(bytes),
        Ok(EndedSessionsRecord {})
    );
}
