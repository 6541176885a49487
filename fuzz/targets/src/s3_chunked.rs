//! `aws-chunked` bodies. The result must not depend on how the body arrives, any content survives
//! framing, and a truncated body is never complete.

use strongroom_s3_gateway::fuzzing::dechunk;

pub(crate) fn run(data: &[u8]) {
    let piece = usize::from(data.last().copied().unwrap_or_default()) + 1;
    assert_eq!(dechunk(data, piece), dechunk(data, usize::MAX));
    let mut framed = Vec::new();
    for chunk in data.chunks(piece).chain([&[][..]]) {
        framed.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
    }
    assert_eq!(dechunk(&framed, 7), Some((data.to_vec(), Vec::new())));
    assert_eq!(
        dechunk(&framed[..framed.len().saturating_sub(piece)], 7),
        None
    );
}
