//! The list of services. Routing, authorization, audit, metrics, the reference and the exhaustive
//! tests all read it. All but the tagging API have crates of their own.

use std::sync::LazyLock;

use strongroom_core::catalog::{Catalog, Definition, Row};
use strongroom_core::operation::{Op, Service};

pub mod quotas;
pub mod reference;
mod tagging;

pub use strongroom_service_governance::explain;
pub use strongroom_service_governance::{AutoUnsealSource, HealthSource, StatusSource};

/// Every service, in the order of the reference.
static SERVICES: &[&Definition] = &[
    &strongroom_service_kms::DEFINITION,
    &strongroom_service_iam::sts::DEFINITION,
    &strongroom_service_iam::DEFINITION,
    &strongroom_service_cloudtrail::DEFINITION,
    &strongroom_service_cloudwatch::DEFINITION,
    &strongroom_service_cloudhsm::DEFINITION,
    &strongroom_service_s3::DEFINITION,
    &strongroom_service_secretsmanager::DEFINITION,
    &strongroom_service_ssm::DEFINITION,
    &tagging::DEFINITION,
    &strongroom_service_certificates::acm_pca::DEFINITION,
    &strongroom_service_certificates::acm::DEFINITION,
    &strongroom_service_kmip::DEFINITION,
    &strongroom_service_governance::DEFINITION,
];

/// The index of all services and their operations.
pub static CATALOG: LazyLock<Catalog> = LazyLock::new(|| Catalog::new(SERVICES));

/// Returns every operation, in the order of their numbers.
pub fn operations() -> impl Iterator<Item = &'static Op> + Clone {
    CATALOG.rows().iter().map(|row| &row.op)
}

/// Returns every service, in the order of the reference.
pub fn services() -> impl Iterator<Item = &'static Service> {
    SERVICES.iter().map(|definition| definition.service)
}

/// Returns the first service that satisfies `is_it`.
pub(crate) fn service(is_it: impl Fn(&Service) -> bool) -> Option<&'static Service> {
    services().find(|service| is_it(service))
}

/// Returns the operation of `service` with this name.
pub fn find(service: &Service, name: &str) -> Option<&'static Row> {
    CATALOG.find(service, name)
}

#[cfg(test)]
mod tests;
