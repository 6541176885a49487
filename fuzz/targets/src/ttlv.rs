//! KMIP requests. An accepted item is written back as the same bytes, apart from its padding. Every
//! input gets a well-formed response, without a tag that is newer than the response's version.

use strongroom_base::UnixMillis;
use strongroom_kmip_protocol::ttlv::{DEPTH_MAX, FromItem, Item, Structure, Writer};
use strongroom_kmip_protocol::{Batch, Version, request_length, tag};

pub(crate) fn run(data: &[u8]) {
    if let Ok(item) = Item::parse(data) {
        let written = rewritten(item, Version::V1_4);
        assert_eq!(written.len(), data.len());
        assert!(
            written
                .iter()
                .zip(data)
                .all(|(new, old)| new == old || *new == 0)
        );
        if let Ok(length) = request_length(*data.first_chunk().unwrap()) {
            assert_eq!(length, data.len());
        }
    }
    let (version, response) = match Batch::parse(data) {
        Ok(mut batch) => {
            while let Some(call) = batch.next_call() {
                // With these members, most inputs are also valid as the operation's output.
                let mut output: serde_json::Value =
                    serde_json::from_slice(call.input.expose()).unwrap();
                output["UniqueIdentifier"] = "id".into();
                output["UniqueIdentifiers"] = ["id"].into();
                output["LocatedItems"] = 1.into();
                batch.complete(call, Ok(output.to_string().as_bytes()));
            }
            (batch.version(), batch.finish(UnixMillis(0)))
        }
        Err(rejection) => (Version::V1_0, rejection.response(UnixMillis(0))),
    };
    let item = Item::parse(response.as_bytes()).unwrap();
    assert_eq!(rewritten(item, version), response.as_bytes());
    let message: Structure<'_> = item.value().unwrap();
    let header: Structure<'_> = message.required(tag::RESPONSE_HEADER).unwrap();
    let count = i32::try_from(message.fields().count() - 1).unwrap();
    assert!(count > 0);
    assert_eq!(header.required(tag::BATCH_COUNT), Ok(count));
}

fn rewritten(item: Item<'_>, version: Version) -> Vec<u8> {
    let mut out = Writer::new(version);
    copy(&mut out, item, 0);
    out.as_bytes().to_vec()
}

fn copy(out: &mut Writer, item: Item<'_>, depth: usize) {
    assert!(depth <= DEPTH_MAX);
    match Structure::from_item(item) {
        Some(structure) => out.structure(item.tag, |out| {
            for field in structure.fields() {
                copy(out, field, depth + 1);
            }
        }),
        None => out.scalar(item.tag, &item.value().unwrap()),
    }
}
