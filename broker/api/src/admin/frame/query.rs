//! Query parameters: each is described once, for its check and for OpenAPI.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_admin::QUEUES_PAGE_MAX;
use hyper::StatusCode;

use super::error::{ApiError, shortened};

/// Characters of a text that is searched for.
pub(crate) const TEXT_MAX: usize = 256;
const LIMIT_DEFAULT: usize = 20;

pub(crate) const SEARCH: Parameter =
    Parameter::new("search", Values::Text(TEXT_MAX), "A part of the name, in any letter case.");
pub(crate) const CURSOR: Parameter = Parameter::new("cursor", Values::Any, "The cursor of the page before.");
pub(crate) const LIMIT: Parameter =
    Parameter::new("limit", Values::Number(1, QUEUES_PAGE_MAX as u64), "Entries on a page. Default: 20.");

pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    pub(crate) values: Values,
    pub(crate) description: &'static str,
}

#[derive(Clone, Copy)]
pub(crate) enum Values {
    /// The handler checks it.
    Any,
    /// From one to so many characters.
    Text(usize),
    /// The least and the greatest.
    Number(u64, u64),
    /// The first is the default.
    OneOf(&'static [&'static str]),
    Flag,
}

impl Parameter {
    pub(crate) const fn new(name: &'static str, values: Values, description: &'static str) -> Self {
        Self { name, values, description }
    }

    fn check(&self, value: &str) -> Result<(), ApiError> {
        let number = value.parse::<u64>().ok().filter(|_| !value.starts_with('+'));
        let allowed = match self.values {
            Values::Text(max) if !(1..=max).contains(&value.chars().count()) => {
                format!("1 to {max} characters")
            }
            Values::Number(min, max) if number.is_none_or(|number| number < min || number > max) => {
                format!("a whole number from {min} to {max}")
            }
            Values::OneOf(words) if !words.contains(&value) => words.join(", "),
            Values::Flag if value.parse::<bool>().is_err() => "true, false".into(),
            _ => return Ok(()),
        };
        Err(ApiError::parameter(self.name, value, allowed))
    }
}

/// The parameters of a call: each is known to its route, within its bounds, and there at most once.
pub(crate) struct Query(Vec<(&'static str, String)>);

impl Query {
    pub(crate) fn parse(text: &str, known: &[Parameter]) -> Result<Self, ApiError> {
        let refused = |message: String| {
            let names = Vec::from_iter(known.iter().map(|parameter| parameter.name));
            ApiError::new(StatusCode::BAD_REQUEST, "invalid_parameter", message)
                .allowing(if names.is_empty() { "none".into() } else { names.join(", ") })
        };
        let mut query = Self(Vec::new());
        for (name, value) in form_urlencoded::parse(text.as_bytes()) {
            let Some(parameter) = known.iter().find(|parameter| parameter.name == name) else {
                return Err(refused(format!("unknown parameter {}", shortened(&name))));
            };
            if query.get(&name).is_some() {
                return Err(refused(format!("parameter {name} comes twice")));
            }
            parameter.check(&value)?;
            query.0.push((parameter.name, value.into()));
        }
        Ok(query)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.get(name)?.parse().ok()
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.get(name) == Some("true")
    }

    /// A parameter that `decode` must accept.
    pub(crate) fn decoded<T>(
        &self,
        name: &str,
        allowed: &str,
        decode: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, ApiError> {
        self.get(name)
            .map(|text| decode(text).ok_or_else(|| ApiError::parameter(name, text, allowed)))
            .transpose()
    }

    pub(crate) fn search(&self) -> &str {
        self.get(SEARCH.name).unwrap_or_default()
    }

    pub(crate) fn limit(&self) -> usize {
        self.number(LIMIT.name).map_or(LIMIT_DEFAULT, |limit| limit as usize)
    }

    pub(crate) fn cursor<T>(&self, decode: impl Fn(&str) -> Option<T>) -> Result<Option<T>, ApiError> {
        self.decoded(CURSOR.name, "the cursor of the page before", decode)
    }

    /// The key in a cursor of [`cursor_after`].
    pub(crate) fn after(&self) -> Result<Option<String>, ApiError> {
        self.cursor(|cursor| String::from_utf8(URL_SAFE_NO_PAD.decode(cursor).ok()?).ok())
    }
}

/// The cursor of the page that begins behind a key.
pub(crate) fn cursor_after(key: String) -> String {
    URL_SAFE_NO_PAD.encode(key)
}
