//! The bench of this crate's tests.

strongroom_workbench::bench!(crate::acm::DEFINITION, crate::acm_pca::DEFINITION);
