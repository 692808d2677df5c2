//! Generated avatars: a pattern derived from the account id, so that users can be told apart.

use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;

use crate::error::{ApiError, ApiResult};
use crate::server::caller::Visitor;
use crate::server::routing::get;
use crate::server::state::Routes;

/// The width and height of an avatar, in pixels. It has four tiles.
const SIZE: usize = 200;
const TILE: usize = SIZE / 2;

/// Palettes: a background and three matching colours.
const COLOURS: [[[u8; 3]; 4]; 8] = [
    [[0xf6, 0xe7, 0xd8], [0xd9, 0x48, 0x0f], [0x2b, 0x3a, 0x55], [0xf2, 0xa6, 0x5a]],
    [[0xe3, 0xf1, 0xee], [0x0f, 0x76, 0x6e], [0xf2, 0xb7, 0x05], [0x13, 0x42, 0x3d]],
    [[0xe6, 0xec, 0xfb], [0x2f, 0x5f, 0xd0], [0xf2, 0x84, 0x82], [0x16, 0x30, 0x5f]],
    [[0xfb, 0xe6, 0xee], [0xc2, 0x25, 0x5c], [0x5b, 0x2a, 0x86], [0xf7, 0xa8, 0xb8]],
    [[0xf3, 0xf0, 0xd9], [0x6a, 0x8d, 0x1f], [0xc4, 0x45, 0x36], [0x2f, 0x4a, 0x12]],
    [[0xe9, 0xe4, 0xfb], [0x67, 0x41, 0xd9], [0xf5, 0x9f, 0x00], [0x33, 0x21, 0x6b]],
    [[0xdf, 0xf1, 0xfa], [0x15, 0x80, 0xa8], [0xe4, 0x57, 0x2e], [0x0d, 0x3b, 0x4f]],
    [[0xf7, 0xe3, 0xdf], [0xb2, 0x3a, 0x48], [0x2a, 0x6f, 0x6b], [0xf4, 0xa6, 0x98]],
];

pub(super) fn routes() -> Routes {
    Routes::new().route("/avatars/{file}", get(async |_: Visitor, Path(file): Path<String>| find(&file)))
}

fn find(file: &str) -> ApiResult {
    let id = file.strip_suffix(".png").and_then(|id| id.parse::<u64>().ok()).ok_or_else(ApiError::not_found)?;
    let picture = picture(id).map_err(ApiError::internal)?;
    Ok(([(header::CONTENT_TYPE, "image/png"), (header::CACHE_CONTROL, "public, max-age=604800")], picture)
        .into_response())
}

fn picture(id: u64) -> Result<Vec<u8>, png::EncodingError> {
    let hash = blake3::hash(&id.to_le_bytes());
    let [colours, tiles @ ..] = hash.as_bytes();
    let pixel = |at: usize| {
        let x = at % SIZE;
        let y = at / SIZE;
        colour_in_tile(tiles[y / TILE * 2 + x / TILE], x % TILE, y % TILE)
    };
    let pixels: Vec<u8> = (0..SIZE * SIZE).map(pixel).collect();
    encode(&pixels, COLOURS[usize::from(*colours) % COLOURS.len()].as_flattened())
}

/// The palette index of a pixel. The tile's byte selects its shape and colours.
fn colour_in_tile(tile: u8, x: usize, y: usize) -> u8 {
    // Work in half pixels, to sample the centre of each pixel.
    let x = 2 * x + 1;
    let y = 2 * y + 1;
    let is_near = |to: (usize, usize), radius: usize| x.abs_diff(to.0).pow(2) + y.abs_diff(to.1).pow(2) < radius.pow(2);
    let is_shape = match tile % 8 {
        0 => is_near((0, 0), 2 * TILE),
        1 => is_near((2 * TILE, 0), 2 * TILE),
        2 => is_near((0, 2 * TILE), 2 * TILE),
        3 => is_near((2 * TILE, 2 * TILE), 2 * TILE),
        4 => is_near((TILE, TILE), TILE * 3 / 4),
        5 => is_near((TILE, 2 * TILE), TILE),
        6 => is_near((0, TILE), TILE),
        _ => x > y,
    };
    let shape = 1 + tile / 8 % 3;
    match (is_shape, tile / 32 % 2) {
        (true, _) => shape,
        (false, 0) => 0,
        (false, _) => 1 + shape % 3,
    }
}

fn encode(pixels: &[u8], palette: &[u8]) -> Result<Vec<u8>, png::EncodingError> {
    let mut bytes = Vec::new();
    let size = u32::try_from(SIZE).unwrap_or_default();
    let mut encoder = png::Encoder::new(&mut bytes, size, size);
    encoder.set_color(png::ColorType::Indexed);
    encoder.set_palette(palette.to_vec());
    let mut writer = encoder.write_header()?;
    writer.write_image_data(pixels)?;
    writer.finish()?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_has_a_small_picture() {
        assert_eq!(find("12345.png").unwrap().headers()[header::CONTENT_TYPE], "image/png");
        assert!(find("ann.png").is_err());
        let one = picture(1).unwrap();
        let same = picture(1).unwrap();
        let other = picture(2).unwrap();
        assert!(one == same && one != other && one.len() < 2_000, "{}", one.len());
    }
}
