//! The client-only program. The package in `client/` builds this file as `strongroom`.

use std::alloc::System;
use std::process::ExitCode;

use zeroizing_alloc::ZeroAlloc;

/// Secrets also pass through the buffers of libraries, so all memory is wiped when it is freed.
#[global_allocator]
static HEAP: ZeroAlloc<System> = ZeroAlloc(System);

fn main() -> ExitCode {
    strongroom_commands::program::run()
}
