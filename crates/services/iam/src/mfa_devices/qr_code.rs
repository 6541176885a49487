//! QR codes as PNG images, one bit for each pixel. What they say may be secret, so they are wiped as it is.

use std::io::Write;

use flate2::write::ZlibEncoder;
use flate2::{Compression, Crc};
use qrcode::{Color, QrCode};
use strongroom_base::Secret;

/// The light border that readers need, in modules (ISO/IEC 18004 §9.1).
const BORDER: usize = 4;
/// The side of a module, in pixels.
const SCALE: usize = 5;
const SIGNATURE: &[u8] = b"\x89PNG\r\n\x1a\n";
/// One bit of grey for each pixel; the only compression and filters there are; no interlacing (PNG §11.2.1).
const FORMAT: [u8; 5] = [1, 0, 0, 0, 0];

/// The image of a QR code that says `content`; `None` when no QR code can say so much.
pub(super) fn png(content: &[u8]) -> Option<Secret<Vec<u8>>> {
    let code = QrCode::new(content).ok()?;
    let (modules, width) = (code.to_colors(), code.width());
    let side = (width + 2 * BORDER) * SCALE;
    let is_dark = |column: usize, row: usize| {
        let column = (column / SCALE).checked_sub(BORDER);
        let row = (row / SCALE).checked_sub(BORDER);
        let (Some(column), Some(row)) = (column, row) else {
            return false;
        };
        let module = modules.get(row * width + column);
        column < width && module == Some(&Color::Dark)
    };
    // Each row begins with its filter, which is none.
    let mut rows = Secret::new(Vec::with_capacity(side * (1 + side.div_ceil(8))));
    for row in 0..side {
        rows.expose_mut().push(0);
        for first in (0..side).step_by(8) {
            let light = (first..first + 8).map(|column| u8::from(!is_dark(column, row)));
            let byte = light.fold(0, |byte, pixel| (byte << 1) | pixel);
            rows.expose_mut().push(byte);
        }
    }
    let side = u32::try_from(side).ok()?.to_be_bytes();
    let mut image = Secret::new(SIGNATURE.to_vec());
    let out = image.expose_mut();
    chunk(out, *b"IHDR", &[&side[..], &side, &FORMAT].concat())?;
    chunk(out, *b"IDAT", compressed(rows.expose())?.expose())?;
    chunk(out, *b"IEND", b"")?;
    Some(image)
}

fn compressed(bytes: &[u8]) -> Option<Secret<Vec<u8>>> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    // Writing to memory does not fail.
    encoder.write_all(bytes).ok()?;
    encoder.finish().ok().map(Secret::new)
}

/// PNG §5.3: length, type, data, and the CRC of type and data.
fn chunk(out: &mut Vec<u8>, kind: [u8; 4], data: &[u8]) -> Option<()> {
    let mut crc = Crc::new();
    crc.update(&kind);
    crc.update(data);
    out.extend(u32::try_from(data.len()).ok()?.to_be_bytes());
    out.extend(kind);
    out.extend(data);
    out.extend(crc.sum().to_be_bytes());
    Some(())
}
