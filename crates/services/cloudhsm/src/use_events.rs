//! The audit records of the uses of HSM keys, and of the gaps among them.

use std::net::IpAddr;

use strongroom_audit::cloudtrail::{HSM_LABEL_BYTES_MAX, HSM_USE_GAP, USE_HSM_KEY, hsm_label_text};
use strongroom_audit::{Outcome, Record, Resource, Value};
use strongroom_aws::time::iso8601_millis;
use strongroom_base::{Env, UnixMillis};
use strongroom_core::audit::server_events;
use strongroom_key_protocol::uses::{LABEL_BYTES_MAX, Total};

use crate::SERVICE;
use crate::queries::ResourceName;
use crate::records::{HsmClusterRecord, HsmGapRecord};

// A search must shorten a label exactly as the HSM does.
const _: () = assert!(HSM_LABEL_BYTES_MAX == LABEL_BYTES_MAX);

/// Returns the record of a total of allowed uses.
pub(crate) fn of_allowed(
    env: &Env,
    cluster: &HsmClusterRecord,
    hsm: &str,
    total: &Total,
) -> Record {
    let object = (total.key != 0).then(|| total.key.to_string());
    let details = [
        ("clusterId", cluster.id.as_str()),
        ("hsmId", hsm),
        ("user", &total.user),
        ("object", &object.unwrap_or_default()),
        ("label", &hsm_label_text(&total.label)),
        ("keys", if total.is_sum() { "unknown" } else { "" }),
        ("use", total.kind.name()),
        ("count", &total.count.to_string()),
        ("first", &iso8601_millis(UnixMillis(total.period.first))),
        ("last", &iso8601_millis(UnixMillis(total.period.last))),
        ("source", &total.source),
    ];
    let address = total.source.parse::<IpAddr>();
    Record {
        source_address: address
            .map(|address| address.to_string())
            .unwrap_or_default(),
        read_only: true,
        ..record(env, USE_HSM_KEY, cluster, &details)
    }
}

/// Returns the record of a total of denied uses.
pub(crate) fn of_denied(env: &Env, cluster: &HsmClusterRecord, hsm: &str, total: &Total) -> Record {
    Record {
        outcome: Outcome::Exception {
            code: "AccessDenied".to_owned(),
            message: "The HSM refused this use of the key.".to_owned(),
        },
        ..of_allowed(env, cluster, hsm, total)
    }
}

/// Returns the record of a gap.
pub(crate) fn of_gap(env: &Env, cluster: &HsmClusterRecord, gap: &HsmGapRecord) -> Record {
    let details = [
        ("clusterId", cluster.id.as_str()),
        ("hsmId", &gap.hsm),
        ("from", &iso8601_millis(gap.from.into())),
        ("until", &iso8601_millis(gap.until.into())),
        ("cause", &gap.cause),
    ];
    record(env, HSM_USE_GAP, cluster, &details)
}

fn record(
    env: &Env,
    operation: &str,
    cluster: &HsmClusterRecord,
    details: &[(&str, &str)],
) -> Record {
    let name = ResourceName::of_cluster(cluster);
    let details = details.iter().copied().filter(|(_, text)| !text.is_empty());
    Record {
        resources: vec![Resource::new(name.arn())],
        details: Some(Value::texts(details)),
        ..server_events::event(env, SERVICE.name, operation, &name.account, name.region)
    }
}
