//! Rules for documented parameters of which Gaggle supports only the default.

use crate::error::{ApiError, ApiResult};
use crate::params::de::is_true;
use crate::params::input::Input;

/// The values of a parameter that match what Gaggle does. An empty value always does.
#[derive(Debug, Clone, Copy)]
pub enum Only {
    Empty,
    True,
    False,
}

/// A parameter, its supported values, and the feature that any other value asks for.
#[derive(Debug)]
pub struct Rule(pub &'static str, pub Only, pub &'static str);

/// The rules of a route, as an extension of the request.
#[derive(Debug, Clone, Copy)]
pub struct Rules(pub &'static [Rule]);

impl Rules {
    /// Rejects the first parameter that has an unsupported value.
    pub(super) fn check(self, input: &Input) -> ApiResult<()> {
        self.0.iter().find(|rule| !rule.holds(input)).map_or(Ok(()), |rule| Err(ApiError::unsupported(rule.2)))
    }
}

impl Rule {
    fn holds(&self, input: &Input) -> bool {
        let last = |name: &str| input.0.get(name)?.last().map(String::as_str).filter(|value| !value.is_empty());
        let value = last(self.0);
        match self.1 {
            Only::Empty => {
                let is_part =
                    |name: &str| name.strip_prefix(self.0).is_some_and(|rest| rest.is_empty() || rest.starts_with('['));
                input.0.iter().filter(|(name, _)| is_part(name)).flat_map(|(_, values)| values).all(String::is_empty)
            }
            Only::True => value.is_none_or(is_true),
            Only::False => !value.is_some_and(is_true),
        }
    }
}
