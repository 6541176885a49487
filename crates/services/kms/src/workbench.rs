//! The test bench of this crate.

strongroom_workbench::bench!(crate::DEFINITION);
