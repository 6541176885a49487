//! Parses XML request documents strictly, as a stream of events or as a tree. Document type
//! declarations are rejected.

use quick_xml::escape::{EscapeError, ParseCharRefError, resolve_xml_entity};
use quick_xml::events::{BytesRef, BytesStart, Event as Token};
use quick_xml::{Error as XmlError, Reader};

use super::{Code, Error};

/// Maximum nesting depth of a tree.
const DEPTH_MAX: usize = 15;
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

/// An event of [`scan`].
pub enum Event<'e> {
    /// The start of an element.
    Start(StartTag<'e>),
    /// The end of the innermost open element, with the text directly inside it.
    End(String),
}

/// The start tag of an element.
pub struct StartTag<'e>(BytesStart<'e>);

impl StartTag<'_> {
    /// Returns the element's name without its prefix.
    pub fn name(&self) -> &str {
        self.0.local_name().into_inner()
    }
}

impl From<Malformed> for Error {
    fn from(Malformed: Malformed) -> Self {
        Code::MalformedXml.into()
    }
}

/// Calls `visit` for the start and the end of each element in a UTF-8 document.
///
/// # Errors
///
/// The first error of `visit`, or [`Malformed`] unless the document is well-formed, has exactly one
/// root element, and nests at most `depth_max` elements.
pub fn scan<E: From<Malformed>>(
    bytes: &[u8],
    depth_max: usize,
    mut visit: impl FnMut(Event<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let document = str::from_utf8(bytes).map_err(|_| Malformed)?;
    let mut reader = Reader::from_str(document.strip_prefix('\u{feff}').unwrap_or(document));
    reader.config_mut().expand_empty_elements = true;
    let (mut open_texts, mut outside, mut has_root) = (Vec::new(), String::new(), false);
    loop {
        let depth = open_texts.len();
        let text = open_texts.last_mut().unwrap_or(&mut outside);
        match reader.read_event().map_err(|_| Malformed)? {
            Token::Start(_) if depth == depth_max || (depth == 0 && has_root) => {
                return Err(Malformed.into());
            }
            Token::Start(tag) => {
                has_root = true;
                open_texts.push(String::new());
                visit(Event::Start(StartTag(tag)))?;
            }
            Token::End(_) => visit(Event::End(open_texts.pop().ok_or(Malformed)?))?,
            Token::Text(part) => text.push_str(&part.xml10_content()),
            Token::CData(part) => text.push_str(&part.xml10_content()),
            Token::GeneralRef(reference) => push_reference(text, &reference)?,
            Token::Comment(_) | Token::Decl(_) | Token::PI(_) | Token::Empty(_) => {}
            Token::Eof if depth == 0 && has_root && outside.trim_ascii().is_empty() => {
                return Ok(());
            }
            // A DTD could define entities that expand without limit or refer to other documents.
            Token::DocType(_) | Token::Eof => return Err(Malformed.into()),
        }
    }
}

impl Element {
    /// Parses a UTF-8 document into a tree.
    pub fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let (mut open, mut root, mut count) = (Vec::new(), None, 0);
        scan(bytes, DEPTH_MAX, |event| {
            match event {
                Event::Start(_) if count == ELEMENTS_MAX => return Err(Malformed),
                Event::Start(tag) => {
                    count += 1;
                    open.push(Self::from_tag(&tag)?);
                }
                Event::End(text) => {
                    let element = Self {
                        text,
                        ..open.pop().ok_or(Malformed)?
                    };
                    match open.last_mut() {
                        Some(parent) => parent.children.push(element),
                        None => root = Some(element),
                    }
                }
            }
            Ok(())
        })?;
        root.ok_or(Malformed)
    }

    fn from_tag(tag: &StartTag<'_>) -> Result<Self, Malformed> {
        let mut element = Self {
            name: tag.name().to_owned(),
            ..Self::default()
        };
        for attribute in tag.0.attributes() {
            let attribute = attribute.map_err(|_| Malformed)?;
            let name: &str = attribute.key.as_ref();
            if name.ends_with(":type") {
                element.children.push(Self {
                    name: TYPE.to_owned(),
                    // Valid type names contain no escapes.
                    text: attribute.value.to_string(),
                    children: Vec::new(),
                });
            }
        }
        Ok(element)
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

/// Resolves a character reference or one of XML's five predefined entities.
fn push_reference(text: &mut String, reference: &BytesRef<'_>) -> Result<(), Malformed> {
    match reference.resolve_char_ref() {
        Ok(Some(character)) => text.push(character),
        Ok(None) => text.push_str(resolve_xml_entity(reference).ok_or(Malformed)?),
        // XML excludes U+FFFE and U+FFFF, but the key of an object may have them.
        Err(XmlError::Escape(EscapeError::InvalidCharRef(
            ParseCharRefError::IllegalCharacter(code @ 1..),
        ))) => text.push(char::from_u32(code).ok_or(Malformed)?),
        Err(_) => return Err(Malformed),
    }
    Ok(())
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
