//! The conditions of a filter policy: literals and operators. Error texts are those of SNS.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use serde_json::Value;

use super::pattern::Pattern;
use super::{FilterError, invalid};

/// A number in units of 10⁻⁵, the precision at which SNS compares.
type Fixed = i128;

#[derive(Clone, Debug)]
pub(super) enum Condition {
    Exists(bool),
    /// A string, a boolean or null.
    Equals(Value),
    Within(RangeInclusive<Fixed>),
    Like(Pattern),
    Unlike(Pattern),
    NoneOf {
        texts: BTreeSet<String>,
        numbers: BTreeSet<Fixed>,
    },
}

impl Condition {
    pub(super) fn parse(condition: &Value) -> Result<Self, FilterError> {
        match condition {
            Value::Array(_) => Err(invalid("Match value must be String, number, true, false, or null")),
            Value::Object(_) => match expression(condition)? {
                ("exists", Value::Bool(exists)) => Ok(Self::Exists(*exists)),
                ("exists", _) => Err(invalid("exists match pattern must be either true or false.")),
                ("numeric", Value::Array(terms)) => range(terms).map(Self::Within),
                ("numeric", _) => Err(invalid("Value of numeric must be an array.")),
                ("anything-but", excluded) => Self::anything_but(excluded),
                (operator, operand) => Pattern::parse(operator, operand).map(Self::Like),
            },
            literal => Ok(match fixed(literal) {
                Some(number) => Self::Within(number..=number),
                None => Self::Equals(literal.clone()),
            }),
        }
    }

    fn anything_but(excluded: &Value) -> Result<Self, FilterError> {
        let values = match excluded {
            Value::Object(_) => {
                let (operator, operand) = expression(excluded)?;
                if !matches!(operator, "prefix" | "suffix" | "wildcard") {
                    return Err(invalid(format!(
                        "Unsupported anything-but pattern: {}",
                        operator.escape_debug()
                    )));
                }
                return Pattern::parse(operator, operand).map(Self::Unlike);
            }
            Value::Array(values) => values.as_slice(),
            value => std::slice::from_ref(value),
        };
        if values.is_empty() || !values.iter().all(|value| value.is_string() || value.is_number()) {
            return Err(invalid("Value of anything-but must be a string, a number, or an array of them"));
        }
        Ok(Self::NoneOf {
            texts: values.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            numbers: values.iter().filter_map(fixed).collect(),
        })
    }

    /// Whether the condition holds for a key with these values. A missing key has none, and an array has many.
    pub(super) fn holds(&self, values: &[&Value]) -> bool {
        let mut values = values.iter().copied();
        match self {
            Self::Exists(expected) => values.any(|value| !value.is_null()) == *expected,
            Self::Equals(literal) => values.any(|value| value == literal),
            Self::Within(range) => values.filter_map(fixed).any(|number| range.contains(&number)),
            Self::Like(pattern) => values.any(|value| pattern.matches(value)),
            Self::Unlike(pattern) => values.any(|value| !pattern.matches(value)),
            Self::NoneOf { texts, numbers } => values.any(|value| match value {
                Value::String(text) => !texts.contains(text),
                other => fixed(other).is_none_or(|number| !numbers.contains(&number)),
            }),
        }
    }
}

/// Splits `{"operator": operand}`.
fn expression(object: &Value) -> Result<(&str, &Value), FilterError> {
    let only =
        object.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
    let (operator, operand) = only.ok_or_else(|| invalid("Only one key allowed in match expression"))?;
    Ok((operator, operand))
}

/// Integers are converted exactly, so that 64-bit ids stay distinct.
fn fixed(value: &Value) -> Option<Fixed> {
    const SCALE: Fixed = 100_000;
    let number = value.as_number()?;
    match number.as_i128() {
        Some(integer) => Some(integer * SCALE),
        None => number.as_f64().map(|float| (float * SCALE as f64).round() as Fixed),
    }
}

/// Parses the operand of `numeric`: one comparison, or a lower bound followed by an upper bound.
fn range(terms: &[Value]) -> Result<RangeInclusive<Fixed>, FilterError> {
    let first = match terms.first() {
        Some(Value::String(operator)) => operator.as_str(),
        Some(other) => return Err(invalid(format!("Invalid member in numeric match: {other}"))),
        None => return Err(invalid("Invalid member in numeric match: ]")),
    };
    let lower = comparison(first, terms.get(1))?;
    let upper = match terms.get(2) {
        None => return Ok(lower),
        Some(_) if !first.starts_with('>') => return Err(invalid("Too many elements in numeric expression")),
        Some(Value::String(second)) if second == "<" || second == "<=" => comparison(second, terms.get(3))?,
        Some(Value::String(second)) => {
            return Err(invalid(format!("Bad numeric range operator: {}", second.escape_debug())));
        }
        Some(other) => return Err(invalid(format!("Bad value in numeric range: {other}"))),
    };
    match terms {
        [_, bottom, _, top] if fixed(bottom) < fixed(top) => Ok(*lower.start()..=*upper.end()),
        [_, _, _, _] => Err(invalid("Bottom must be less than top")),
        _ => Err(invalid("Too many terms in numeric range expression")),
    }
}

fn comparison(operator: &str, operand: Option<&Value>) -> Result<RangeInclusive<Fixed>, FilterError> {
    let name = if operator == "=" { "equals" } else { operator };
    let bound = || operand.and_then(fixed).ok_or_else(|| invalid(format!("Value of {name} must be numeric")));
    match operator {
        "=" => Ok(bound()?..=bound()?),
        "<" => Ok(Fixed::MIN..=bound()?.saturating_sub(1)),
        "<=" => Ok(Fixed::MIN..=bound()?),
        ">" => Ok(bound()?.saturating_add(1)..=Fixed::MAX),
        ">=" => Ok(bound()?..=Fixed::MAX),
        _ => Err(invalid(format!("Unrecognized numeric range operator: {}", operator.escape_debug()))),
    }
}
