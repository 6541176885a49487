//! The bench of this crate's tests.

strongroom_workbench::bench!(
    crate::DEFINITION,
    strongroom_service_cloudhsm::DEFINITION,
    strongroom_service_iam::DEFINITION,
    strongroom_service_iam::sts::DEFINITION,
    strongroom_service_kms::DEFINITION,
    strongroom_service_secretsmanager::DEFINITION,
    strongroom_service_ssm::DEFINITION
);
