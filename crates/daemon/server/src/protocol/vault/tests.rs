use strongroom_core::restriction::Restriction;

use super::status::HealthCodes;

#[test]
fn health_reports_success_only_if_the_server_serves_or_the_client_asks_for_it() {
    use Restriction::{Anchor, AuditLog, Cluster, KeyProcess, Sealed};
    let check = |query, obstacles: &[Restriction]| {
        let codes = HealthCodes::parse(query).ok()?;
        Some(codes.select(obstacles).as_u16())
    };
    assert_eq!(check("", &[]), Some(200));
    assert_eq!(check("", &[Sealed]), Some(503));
    let query = "activecode=201&sealedcode=299&standbyok&haunhealhty=299";
    assert_eq!(check(query, &[]), Some(201));
    assert_eq!(check(query, &[Sealed, Anchor]), Some(299));
    for obstacle in [KeyProcess, AuditLog, Cluster] {
        assert_eq!(check(query, &[obstacle]), Some(503));
    }
    for query in ["activecode", "activecode=101", "sealedcode=600", "other=1"] {
        assert_eq!(check(query, &[]), None, "{query}");
    }
}
