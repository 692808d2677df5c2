//! Codes that users read out and type: those of `gaggle device add`, and invites.

use crate::error::ClientError;
use gaggle_base::id::PostText;

/// Characters between two dashes.
const GROUP: usize = 4;

/// Normalises a typed code: case, spaces and dashes are ignored.
pub fn read_code(typed: &str) -> Result<PostText, ClientError> {
    let mut code = String::new();
    for (place, letter) in typed.chars().filter(char::is_ascii_alphanumeric).enumerate() {
        if place > 0 && place.is_multiple_of(GROUP) {
            code.push('-');
        }
        code.push(letter.to_ascii_lowercase());
    }
    code.parse().map_err(|_| ClientError::Invalid("this is not a valid code".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_type_codes_as_they_like() {
        for typed in ["6d3t-ejsz-25i6", " 6D3T ejsz 25I6 ", "6d3tejsz25i6", "6d3t\u{2013}ejsz\u{2013}25i6"] {
            assert_eq!(read_code(typed).unwrap().as_str(), "6d3t-ejsz-25i6");
        }
        assert!(read_code(" - ").is_err());
    }
}
