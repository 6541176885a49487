//! Writes XML documents, and reads them as a sequence of element paths. Any object key survives the
//! round trip.

use strongroom_aws::s3::document::{Event, scan};
use strongroom_aws::s3::{DECLARATION, Error, NAMESPACE};

/// Maximum nesting depth. No S3 request is deeper than five elements.
const DEPTH_MAX: usize = 9;

/// An XML writer.
pub(crate) struct Xml {
    text: String,
    open: Vec<&'static str>,
}

impl Xml {
    /// Starts a document whose root element is in S3's namespace.
    pub(crate) fn result(root: &'static str) -> Self {
        Self {
            text: format!("{DECLARATION}<{root} xmlns=\"{NAMESPACE}\">"),
            open: vec![root],
        }
    }

    /// Starts a document whose root element has no namespace.
    pub(crate) fn without_namespace(root: &'static str) -> Self {
        Self {
            text: format!("{DECLARATION}<{root}>"),
            open: vec![root],
        }
    }

    /// Opens an element.
    pub(crate) fn open(&mut self, name: &'static str) -> &mut Self {
        self.text.push_str(&format!("<{name}>"));
        self.open.push(name);
        self
    }

    /// Opens an element with attributes, which are written without escaping.
    pub(crate) fn open_with(&mut self, name: &'static str, attributes: &str) -> &mut Self {
        self.text.push_str(&format!("<{name} {attributes}>"));
        self.open.push(name);
        self
    }

    /// Closes the innermost open element.
    pub(crate) fn close(&mut self) -> &mut Self {
        if let Some(name) = self.open.pop() {
            self.text.push_str(&format!("</{name}>"));
        }
        self
    }

    /// Writes an element with text content.
    pub(crate) fn text(&mut self, name: &str, text: impl ToString) -> &mut Self {
        self.text.push_str(&format!("<{name}>"));
        escape(&text.to_string(), &mut self.text);
        self.text.push_str(&format!("</{name}>"));
        self
    }

    /// Writes an element with text content if `text` is present.
    pub(crate) fn optional(&mut self, name: &str, text: Option<impl ToString>) -> &mut Self {
        if let Some(text) = text {
            self.text(name, text);
        }
        self
    }

    /// Closes all open elements and returns the document.
    pub(crate) fn finish(mut self) -> String {
        while !self.open.is_empty() {
            self.close();
        }
        self.text
    }
}

/// Escapes control characters as character references, as S3 does. XML 1.0 forbids most of them,
/// but clients accept them.
fn escape(text: &str, out: &mut String) {
    for character in text.chars() {
        match character {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            '\u{0}'..='\u{1f}' | '\u{7f}' | '\u{fffe}' | '\u{ffff}' => {
                out.push_str(&format!("&#x{:x};", u32::from(character)));
            }
            _ => out.push(character),
        }
    }
}

/// Parses a document. At the end of each element, `visit` receives its path, such as
/// `Delete/Object/Key`, and its text.
pub(crate) fn read(
    document: &[u8],
    mut visit: impl FnMut(&str, String) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut path = String::new();
    scan(document, DEPTH_MAX, |event| {
        match event {
            Event::Start(tag) => {
                if !path.is_empty() {
                    path.push('/');
                }
                path.push_str(tag.name());
            }
            Event::End(text) => {
                visit(&path, text)?;
                path.truncate(path.rfind('/').unwrap_or_default());
            }
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::any;
    use proptest::{prop_assert_eq, proptest};
    use strongroom_aws::s3::Code;

    use super::{Xml, read};

    fn texts(document: &str) -> Result<Vec<(String, String)>, Code> {
        let mut texts = Vec::new();
        let visit = |path: &str, text| {
            texts.push((path.to_owned(), text));
            Ok(())
        };
        read(document.as_bytes(), visit).map_err(|error| error.code)?;
        Ok(texts)
    }

    #[test]
    fn elements_are_reported_with_their_paths() {
        let document = "<?xml version=\"1.0\"?><D xmlns='x'><O><K>a&lt;&#13;b</K></O><Q/></D>";
        let expected = [("D/O/K", "a<\rb"), ("D/O", ""), ("D/Q", ""), ("D", "")];
        let expected = expected.map(|(path, text)| (path.to_owned(), text.to_owned()));
        assert_eq!(texts(document), Ok(expected.to_vec()));
    }

    #[test]
    fn malformed_documents_are_rejected() {
        let deep = "<a>".repeat(20) + &"</a>".repeat(20);
        for document in [
            "",
            "<a/><b/>",
            "<a/>b",
            "b<a/>",
            "<a>",
            "<a></b>",
            "<a>&unknown;</a>",
            "<!DOCTYPE a SYSTEM 'file:///etc/passwd'><a/>",
            &deep,
        ] {
            assert_eq!(texts(document), Err(Code::MalformedXml), "{document}");
        }
    }

    proptest! {
        #[test]
        fn any_text_round_trips(text in any::<String>()) {
            let text = text.replace('\0', "");
            let mut xml = Xml::result("A");
            xml.open("B").text("C", &text);
            let found = texts(&xml.finish()).unwrap();
            prop_assert_eq!(&found[0], &("A/B/C".to_owned(), text));
        }

        #[test]
        fn parsing_never_panics(document in any::<Vec<u8>>()) {
            let _ = read(&document, |_, _| Ok(()));
        }
    }
}
