//! Prints `docs/reference/limits.md`.

use std::io::Write;

fn main() -> std::io::Result<()> {
    std::io::stdout().write_all(strongroom_server::http::limits::page().as_bytes())
}
