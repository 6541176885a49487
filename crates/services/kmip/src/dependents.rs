//! The objects that depend on a KMS key.

use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::KeySpec;

use crate::records::ObjectRecord;
use crate::tables;

pub(crate) const OBJECTS: Kind = Kind {
    id: "kmip-object",
    title: "KMIP objects",
    consequence: "Clients can no longer get or use these objects, so their data stays locked.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| Box::pin(search.scan(tables::OBJECTS, "kmip:ListObjects", visit)),
};

fn visit(search: &mut Search<'_>, object: ObjectRecord) -> Result<(), Failure> {
    let name = object.names().next().unwrap_or(&object.id);
    let dependent = Dependent {
        account: object.space.account,
        name: format!("{}/{name}", object.space.name),
        arn: object.arn(),
        // A revoked key still decrypts.
        is_live: object.deletion.is_none(),
        note: object
            .deletion
            .map(|_| "destroyed, but restorable".to_owned()),
    };
    search.add(&object.key_arn, dependent);
    Ok(())
}
