//! S3's XML. The gateway's and the service's readers must agree, a document belongs to at most one
//! operation, and any text survives being written into a result.

use strongroom_aws::s3::document::Element;
use strongroom_aws::s3::tags;
use strongroom_s3_gateway::fuzzing;

use crate::split;

pub(crate) fn run(data: &[u8]) {
    if let (Ok(elements), Ok(root)) = (fuzzing::elements(data), Element::parse(data)) {
        let texts: Vec<&str> = elements.iter().map(|(_, text)| text.as_str()).collect();
        // The tree also has an element for each type attribute.
        if !data.windows(5).any(|window| window == b":type") {
            assert_eq!(texts, children_first(&root));
        }
    }
    let accepted = fuzzing::accepted_by(data)
        .into_iter()
        .chain([tags::from_xml(data).is_ok()]);
    assert!(accepted.filter(|is_accepted| *is_accepted).count() <= 1);
    if let Some(text) = split::text(data).filter(|text| !text.contains('\0')) {
        let result = Element::parse(fuzzing::result_with(text).as_bytes()).unwrap();
        assert_eq!(result.children[0].text, text);
    }
}

fn children_first(element: &Element) -> Vec<&str> {
    let children = element.children.iter().flat_map(children_first);
    children.chain([element.text.as_str()]).collect()
}
