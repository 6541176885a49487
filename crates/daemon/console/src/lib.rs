//! The static files of the web console, embedded from `static/` as they are written. Only the
//! binary depends on this crate, so a changed file does not recompile the server.

/// The URL path and the content of each file, sorted by path.
static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// Returns the content of the file at a URL path such as `/index.html`.
pub fn file(path: &str) -> Option<&'static [u8]> {
    let index = FILES.binary_search_by_key(&path, |(path, _)| *path).ok()?;
    FILES.get(index).map(|(_, content)| *content)
}

/// Returns the Content-Type for a path, or `None` if the console has no files of its kind.
pub fn content_type(path: &str) -> Option<&'static str> {
    Some(match path.rsplit_once('.')?.1 {
        "css" => "text/css; charset=utf-8",
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
