//! The trails that depend on a KMS key, which can be in another Region.

use strongroom_core::access::authorize::Thing;
use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{KeySpec, TrailRecord};
use strongroom_core::storage::repository::TrailName;
use strongroom_store::Table;

pub(crate) const TRAILS: Kind = Kind {
    id: "trail",
    title: "Trails",
    consequence: "The log files of these trails can no longer be written or read.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| Box::pin(search.scan(Table::Trails, "cloudtrail:DescribeTrails", visit)),
};

fn visit(search: &mut Search<'_>, trail: TrailRecord) -> Result<(), Failure> {
    if let Some(key_arn) = &trail.kms_key
        && search.may("cloudtrail:DescribeTrails", &Thing::OwnIn(&trail.home))?
    {
        let dependent = Dependent {
            account: trail.account,
            name: trail.name.clone(),
            arn: TrailName::of(&trail).arn(),
            is_live: true,
            note: None,
        };
        search.add(key_arn, dependent);
    }
    Ok(())
}
