//! Rows of CSV files (RFC 4180).

/// A spreadsheet evaluates a cell that begins with one of these, even if it is quoted.
const FORMULA_STARTS: [char; 4] = ['=', '+', '-', '@'];
/// In some locales, a spreadsheet also splits cells at semicolons and tabs.
const QUOTED: [char; 6] = ['"', ',', ';', '\t', '\r', '\n'];
/// A spreadsheet that splits only at semicolons ignores our quotes, and begins a new cell after
/// each of these characters. A formula can therefore also start in the middle of our cell.
const CELL_BREAKS: [char; 3] = [';', '\r', '\n'];

/// Returns one line with its CRLF. Text that looks like a formula gets a leading apostrophe.
pub fn row(cells: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    verbatim_row(cells.into_iter().map(|cell| as_text(cell.as_ref())))
}

/// As [`row`], but changes no cell. Use it only for a format that another program defines.
pub fn verbatim_row(cells: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut line = String::new();
    for (index, cell) in cells.into_iter().enumerate() {
        if index > 0 {
            line.push(',');
        }
        match cell.as_ref() {
            cell if cell.contains(QUOTED) => line.extend(["\"", &cell.replace('"', "\"\""), "\""]),
            cell => line.push_str(cell),
        }
    }
    line + "\r\n"
}

fn as_text(cell: &str) -> String {
    let is_skipped = |first: char| first.is_whitespace() || first.is_control() || first == '"';
    let mut text = String::with_capacity(cell.len());
    for part in cell.split_inclusive(CELL_BREAKS) {
        let visible = part.trim_start_matches(is_skipped);
        if visible.starts_with(FORMULA_STARTS) {
            text.push('\'');
        }
        text.push_str(part);
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn cells_stay_text() {
        for (cell, expected) in [
            ("a=b", "a=b"),
            ("", ""),
            ("=1+1", "'=1+1"),
            (" -1", "' -1"),
            ("\t@A1", "\"'\t@A1\""),
            ("+\"a\",b", "\"'+\"\"a\"\",b\""),
            ("a\nb", "\"a\nb\""),
            ("a;=1\r\n@b;\"+c", "\"a;'=1\r\n'@b;'\"\"+c\""),
        ] {
            assert_eq!(super::row([cell, "z"]), format!("{expected},z\r\n"));
        }
    }
}
