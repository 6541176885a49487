//! Parses XML request documents strictly, as a stream of events or as a tree. Document type
//! declarations are rejected.

use quick_xml::Reader;
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::{BytesRef, BytesStart, Event};

/// Maximum nesting depth of a tree, counting the document itself.
const DEPTH_MAX: usize = 16;
/// Maximum number of elements in a tree. It allows for 1,000 keys to delete, with all their fields.
const ELEMENTS_MAX: usize = 10_000;

/// The only attribute that S3 reads. Its prefix is normalized to `xsi`.
pub(super) const TYPE: &str = "xsi:type";

/// An XML element. A type attribute is represented as a child named `xsi:type`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Element {
    /// The local name.
    pub name: String,
    /// The element's own text, without that of its children.
    pub text: String,
    /// The child elements.
    pub children: Vec<Element>,
}

/// The input is not well-formed XML, or not a document that S3 accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed;

impl Element {
    /// Parses a UTF-8 document into a tree.
    pub fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let text = str::from_utf8(bytes).map_err(|_| Malformed)?;
        let mut reader = Reader::from_str(text.strip_prefix('\u{feff}').unwrap_or(text));
        // The first entry represents the document, and receives the root element.
        let mut open = vec![Self::default()];
        let mut count = 0;
        loop {
            match reader.read_event().map_err(|_| Malformed)? {
                Event::Start(start) => open.push(begun(&start, &mut count)?),
                Event::Empty(start) => end(&mut open, begun(&start, &mut count)?)?,
                Event::End(_) => {
                    let ended = open.pop().ok_or(Malformed)?;
                    end(&mut open, ended)?;
                }
                Event::Text(text) => add(&mut open, &text.xml10_content())?,
                Event::CData(text) => add(&mut open, &text.xml10_content())?,
                Event::GeneralRef(reference) => add(&mut open, &meant(&reference)?)?,
                Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
                // Entities of one's own could grow without limit.
                Event::DocType(_) => return Err(Malformed),
                Event::Eof => break,
            }
            if open.len() > DEPTH_MAX || count > ELEMENTS_MAX {
                return Err(Malformed);
            }
        }
        match (open.pop(), open.as_slice()) {
            (
                Some(Self {
                    text, mut children, ..
                }),
                [],
            ) if is_blank(&text) => {
                let root = children.pop().ok_or(Malformed)?;
                children.is_empty().then_some(root).ok_or(Malformed)
            }
            _ => Err(Malformed),
        }
    }

    /// Returns the child with this name, if any. Fails if there are several.
    pub fn only(&self, name: &str) -> Result<Option<&Self>, Malformed> {
        let mut named = self.all(name);
        match (named.next(), named.next()) {
            (found, None) => Ok(found),
            (_, Some(_)) => Err(Malformed),
        }
    }

    /// Returns all children with this name.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &Self> {
        self.children.iter().filter(move |child| child.name == name)
    }
}

fn is_blank(text: &str) -> bool {
    text.chars()
        .all(|character| character.is_ascii_whitespace())
}

fn begun(start: &BytesStart<'_>, count: &mut usize) -> Result<Element, Malformed> {
    *count += 1;
    let mut element = Element {
        name: start.local_name().as_ref().to_owned(),
        ..Element::default()
    };
    for attribute in start.attributes() {
        let attribute = attribute.map_err(|_| Malformed)?;
        let name: &str = attribute.key.as_ref();
        if !name.ends_with(":type") {
            continue;
        }
        element.children.push(Element {
            name: TYPE.to_owned(),
            // Valid type names contain no escapes.
            text: attribute.value.to_string(),
            children: Vec::new(),
        });
    }
    Ok(element)
}

fn end(open: &mut [Element], ended: Element) -> Result<(), Malformed> {
    let parent = open.last_mut().ok_or(Malformed)?;
    parent.children.push(ended);
    Ok(())
}

fn add(open: &mut [Element], text: &str) -> Result<(), Malformed> {
    open.last_mut().ok_or(Malformed)?.text.push_str(text);
    Ok(())
}

/// Resolves a character reference or one of XML's five predefined entities.
fn meant(reference: &BytesRef<'_>) -> Result<String, Malformed> {
    if let Some(character) = reference.resolve_char_ref().map_err(|_| Malformed)? {
        return Ok(character.to_string());
    }
    let entity = resolve_xml_entity(reference).ok_or(Malformed)?;
    Ok(entity.to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{Element, Malformed};

    fn text(name: &str, text: &str) -> Element {
        Element {
            name: name.to_owned(),
            text: text.to_owned(),
            children: Vec::new(),
        }
    }

    #[test]
    fn documents_become_trees() {
        let read = Element::parse(
            b"\xef\xbb\xbf<?xml version=\"1.0\"?>\n<!-- a --><a xmlns=\"x\" n:type='1' id=\"2\"><s:b>&lt;c&#65;<![CDATA[&]]></s:b><c/></a>\n",
        );
        let expected = Element {
            children: vec![text("xsi:type", "1"), text("b", "<cA&"), text("c", "")],
            ..text("a", "")
        };
        assert_eq!(read, Ok(expected));
        let twice = Element::parse(b"<a><b/><b/></a>").unwrap();
        assert_eq!(twice.only("b"), Err(Malformed));
        assert_eq!(twice.only("c"), Ok(None));
    }

    #[test]
    fn malformed_documents_are_rejected() {
        let deep = "<a>".repeat(17) + &"</a>".repeat(17);
        let long = format!("<a>{}</a>", "<b/>".repeat(10_000));
        for bytes in [
            "",
            "a",
            "<a>",
            "<a></b>",
            "<a/><b/>",
            "<a/>b",
            "<a>&b;</a>",
            "<!DOCTYPE a [<!ENTITY b \"c\">]><a>&b;</a>",
            &deep,
            &long,
        ] {
            assert_eq!(Element::parse(bytes.as_bytes()), Err(Malformed), "{bytes}");
        }
        assert_eq!(Element::parse(b"<a>\xff</a>"), Err(Malformed));
    }

    proptest! {
        #[test]
        fn parsing_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..64), text in "[<>/a&;#x!?= \"\\[\\]-]{0,64}") {
            let _ = Element::parse(&bytes);
            let _ = Element::parse(text.as_bytes());
        }
    }
}
