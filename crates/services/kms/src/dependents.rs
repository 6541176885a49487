//! Finds the grants and replicas that depend on a key. Neither is data encrypted under that key, so
//! neither counts as a *live* dependent, which would postpone the key's deletion.

use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::access::grants::id_text;
use strongroom_core::dependents::moving::Remedy;
use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_core::threads::aside::aside;

pub(crate) const GRANTS: Kind = Kind {
    id: "grant",
    title: "Grants",
    consequence: "The holders of its grants can no longer use it.",
    can_use: |_| true,
    find: |search| Box::pin(grants(search)),
    remedy: Remedy::manual(
        "The new key has copies of them, with other IDs. The originals end with the former key.",
    ),
};

pub(crate) const REPLICAS: Kind = Kind {
    id: "replica",
    title: "Replicas",
    consequence: "The key is not deleted until all its replicas are.",
    can_use: |key| !key.is_replica() && key.has_replicas(),
    find: |search| Box::pin(async { replicas(search) }),
    remedy: Remedy::manual("Replace each replica in its own Region."),
};

async fn grants(search: &mut Search<'_>) -> Result<(), Failure> {
    for (index, key) in search.keys.iter().enumerate() {
        if index.is_multiple_of(RECORDS_AT_ONCE) {
            aside().await;
        }
        if search.may("kms:ListGrants", &ResourceRef::Key(key))? {
            let result = add_grants(search, key).await;
            search.skip_damage(result)?;
        }
    }
    Ok(())
}

async fn add_grants(search: &mut Search<'_>, key: &Key) -> Result<(), Failure> {
    let mut after = None;
    loop {
        let page = search
            .core
            .records
            .list_grants(&key.name, after.as_ref(), RECORDS_AT_ONCE)?;
        if page.records.is_empty() {
            return Ok(());
        }
        aside().await;
        for grant in page.records {
            add(
                search,
                key,
                grant.terms.name.unwrap_or_else(|| id_text(&grant.id)),
                key.arn.clone(),
            );
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

fn replicas(search: &mut Search<'_>) -> Result<(), Failure> {
    for key in search.keys {
        if search.may("kms:DescribeKey", &ResourceRef::Key(key))? {
            for region in key
                .record
                .multi_region
                .iter()
                .flat_map(|regions| &regions.replicas)
            {
                add(
                    search,
                    key,
                    region.0.to_string(),
                    key.name.in_region(&region.0).arn(),
                );
            }
        }
    }
    Ok(())
}

fn add(search: &mut Search<'_>, key: &Key, name: String, arn: String) {
    let dependent = Dependent {
        account: key.name.account,
        name,
        arn,
        is_live: false,
        note: None,
    };
    search.add(&key.arn, dependent);
}
