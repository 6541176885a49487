//! Parses the part of HCL 1, and of JSON, in which Vault's policies are written. It keeps repeated
//! names, as Vault does, and fails on anything else: a misread policy could lose a `deny`.

/// Policies nest three levels deep.
const DEPTH_MAX: usize = 16;

/// A value. `a "b" { … }` is the member `a`, whose block has the member `b`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Node {
    /// A string, a number or a flag.
    Text(String),
    List(Vec<Node>),
    Block(Members),
}

pub(super) type Members = Vec<(String, Node)>;

/// Returns the members of a document, unless it has syntax that is not known here.
pub(super) fn parse(text: &str) -> Option<Members> {
    let mut parser = Parser { rest: text };
    let members = match parser.eat('{') {
        true => parser.block(0)?,
        false => parser.members(0)?,
    };
    parser.skip();
    parser.rest.is_empty().then_some(members)
}

struct Parser<'t> {
    rest: &'t str,
}

impl Parser<'_> {
    /// Reads up to the end of the text or the block.
    fn members(&mut self, depth: usize) -> Option<Members> {
        let mut members = Vec::new();
        loop {
            self.skip();
            if self.rest.is_empty() || self.rest.starts_with('}') {
                return Some(members);
            }
            members.push(self.member(depth)?);
            self.eat(',');
        }
    }

    fn block(&mut self, depth: usize) -> Option<Members> {
        let members = self.members(depth)?;
        self.eat('}').then_some(members)
    }

    fn member(&mut self, depth: usize) -> Option<(String, Node)> {
        let name = self.text().filter(|_| depth < DEPTH_MAX)?;
        let value = match self.eat('=') || self.eat(':') || self.rest.starts_with('{') {
            true => self.value(depth + 1)?,
            false => Node::Block(vec![self.member(depth + 1)?]),
        };
        Some((name, value))
    }

    fn value(&mut self, depth: usize) -> Option<Node> {
        if depth > DEPTH_MAX {
            return None;
        }
        if self.eat('{') {
            return self.block(depth).map(Node::Block);
        }
        if !self.eat('[') {
            return self.text().map(Node::Text);
        }
        let mut items = Vec::new();
        while !self.eat(']') {
            items.push(self.value(depth + 1)?);
            self.eat(',');
        }
        Some(Node::List(items))
    }

    fn text(&mut self) -> Option<String> {
        self.skip();
        if !self.rest.starts_with('"') {
            let is_word = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
            let rest = self.rest.trim_start_matches(is_word);
            let word = self.rest.strip_suffix(rest)?;
            self.rest = rest;
            return (!word.is_empty()).then(|| word.to_owned());
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let text = strings.next()?.ok()?;
        self.rest = self.rest.get(strings.byte_offset()..)?;
        // HCL lets an interpolation hide quotes.
        (!text.contains("${")).then_some(text)
    }

    fn eat(&mut self, letter: char) -> bool {
        self.skip();
        let rest = self.rest.strip_prefix(letter);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Skips white space and comments.
    fn skip(&mut self) {
        loop {
            let rest = self.rest.trim_ascii_start();
            self.rest = if rest.starts_with('#') || rest.starts_with("//") {
                rest.split_once('\n').map_or("", |(_, next)| next)
            } else if let Some((_, next)) =
                rest.strip_prefix("/*").and_then(|it| it.split_once("*/"))
            {
                next
            } else {
                self.rest = rest;
                return;
            };
        }
    }
}
