//! The conditions of a filter policy: literals and operators. Error texts are those of SNS.

use std::collections::BTreeSet;
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::ops::RangeBounds;

use serde_json::Value;

use super::document::Scalar;
use super::index::Keys;
use super::number::Number;
use super::pattern::Pattern;
use super::{Invalid, invalid};

type Range = (Bound<Number>, Bound<Number>);

#[derive(Debug)]
pub(super) enum Condition {
    Present,
    Absent,
    /// A string, a boolean or null.
    Equals(Value),
    Within(Range),
    Like(Pattern),
    Unlike(Vec<Pattern>),
    NoneOf {
        texts: BTreeSet<String>,
        numbers: BTreeSet<Number>,
    },
}

impl Condition {
    pub(super) fn parse(condition: &Value) -> Result<Self, Invalid> {
        match condition {
            Value::Array(_) => Err(invalid("Match value must be String, number, true, false, or null")),
            Value::Object(_) => match expression(condition)? {
                ("exists", Value::Bool(exists)) => Ok(if *exists { Self::Present } else { Self::Absent }),
                ("exists", _) => Err(invalid("exists match pattern must be either true or false.")),
                ("numeric", Value::Array(terms)) => range(terms).map(Self::Within),
                ("numeric", _) => Err(invalid("Value of numeric must be an array.")),
                ("anything-but", excluded) => Self::anything_but(excluded),
                (operator, operand) => Pattern::parse(operator, operand).map(Self::Like),
            },
            literal => Ok(match Number::of(literal) {
                Some(number) => Self::Within((Included(number), Included(number))),
                None => Self::Equals(literal.clone()),
            }),
        }
    }

    fn anything_but(excluded: &Value) -> Result<Self, Invalid> {
        let malformed = || invalid("Value of anything-but must be a string, a number, or an array of them");
        if excluded.is_object() {
            let (operator, operands) = expression(excluded)?;
            if !matches!(operator, "prefix" | "suffix" | "wildcard" | "equals-ignore-case") {
                return Err(invalid(format!(
                    "Unsupported anything-but pattern: {}",
                    operator.escape_debug()
                )));
            }
            let patterns = listed(operands).ok_or_else(malformed)?.iter();
            let patterns = patterns.map(|operand| Pattern::of_text(operator, operand));
            return patterns.collect::<Result<_, _>>().map(Self::Unlike);
        }
        let values = listed(excluded).ok_or_else(malformed)?;
        if !values.iter().all(|value| value.is_string() || value.is_number()) {
            return Err(malformed());
        }
        Ok(Self::NoneOf {
            texts: values.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            numbers: values.iter().filter_map(Number::of).collect(),
        })
    }

    /// Whether a scalar meets the condition. None meets [`Condition::Absent`], which is about all values of a key.
    pub(super) fn accepts(&self, scalar: Scalar<'_>) -> bool {
        match (self, scalar) {
            (Self::Present, _) => scalar != Scalar::Null,
            (Self::Equals(literal), _) => Scalar::of(literal) == Some(scalar),
            (Self::Within(range), Scalar::Number(number)) => range.contains(&number),
            (Self::Like(pattern), Scalar::Text(text)) => pattern.matches(text),
            (Self::Absent | Self::Within(_) | Self::Like(_), _) => false,
            (Self::Unlike(patterns), Scalar::Text(text)) => {
                !patterns.iter().any(|pattern| pattern.matches(text))
            }
            (Self::NoneOf { texts, .. }, Scalar::Text(text)) => !texts.contains(text),
            (Self::NoneOf { numbers, .. }, Scalar::Number(number)) => !numbers.contains(&number),
            (Self::Unlike(_) | Self::NoneOf { .. }, _) => true,
        }
    }

    /// What [`Condition::accepts`] may cost, in comparisons of short scalars.
    pub(super) fn steps_for(&self, scalar: Scalar<'_>) -> usize {
        match (self, scalar) {
            (Self::Like(pattern), Scalar::Text(text)) => pattern.steps_for(text),
            (Self::Unlike(patterns), Scalar::Text(text)) => {
                patterns.iter().map(|it| it.steps_for(text)).sum()
            }
            _ => 1,
        }
    }

    /// Ranges each of which has all scalars that meet the condition.
    ///
    /// `exists` and a list of excluded values need none: among distinct scalars, they reject no more than the policy names.
    pub(super) fn necessary_keys(&self) -> Vec<Keys> {
        let limit = |bound: &Bound<Number>, extreme| match bound {
            Included(number) | Excluded(number) => Scalar::Number(*number),
            Unbounded => Scalar::Number(extreme),
        };
        match self {
            Self::Equals(literal) => Vec::from_iter(Scalar::of(literal).map(|it| Keys::between(it, it))),
            Self::Within((lower, upper)) => {
                vec![Keys::between(limit(lower, Number::MIN), limit(upper, Number::MAX))]
            }
            Self::Like(pattern) => pattern.necessary_keys(),
            Self::Present | Self::Absent | Self::Unlike(_) | Self::NoneOf { .. } => Vec::new(),
        }
    }

    /// Ranges in which no scalar meets the condition.
    pub(super) fn excluded_keys(&self) -> impl Iterator<Item = Keys> {
        let patterns = if let Self::Unlike(patterns) = self { &patterns[..] } else { &[] };
        patterns.iter().filter_map(Pattern::exact_keys)
    }

    pub(super) fn listed_patterns(&self) -> usize {
        match self {
            Self::Unlike(patterns) if patterns.len() > 1 => patterns.len(),
            _ => 0,
        }
    }
}

/// Splits `{"operator": operand}`.
fn expression(object: &Value) -> Result<(&str, &Value), Invalid> {
    let only =
        object.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
    let (operator, operand) = only.ok_or_else(|| invalid("Only one key allowed in match expression"))?;
    Ok((operator, operand))
}

/// The elements of an array, or a single value. None: the array is empty.
fn listed(operand: &Value) -> Option<&[Value]> {
    Some(operand.as_array().map_or(std::slice::from_ref(operand), Vec::as_slice))
        .filter(|all| !all.is_empty())
}

/// Parses the operand of `numeric`: one comparison, or a lower bound followed by an upper bound.
fn range(terms: &[Value]) -> Result<Range, Invalid> {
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
        [_, bottom, _, top] if Number::of(bottom) < Number::of(top) => Ok((lower.0, upper.1)),
        [_, _, _, _] => Err(invalid("Bottom must be less than top")),
        _ => Err(invalid("Too many terms in numeric range expression")),
    }
}

fn comparison(operator: &str, operand: Option<&Value>) -> Result<Range, Invalid> {
    let name = if operator == "=" { "equals" } else { operator };
    let bound =
        || operand.and_then(Number::of).ok_or_else(|| invalid(format!("Value of {name} must be numeric")));
    match operator {
        "=" => Ok((Included(bound()?), Included(bound()?))),
        "<" => Ok((Unbounded, Excluded(bound()?))),
        "<=" => Ok((Unbounded, Included(bound()?))),
        ">" => Ok((Excluded(bound()?), Unbounded)),
        ">=" => Ok((Included(bound()?), Unbounded)),
        _ => Err(invalid(format!("Unrecognized numeric range operator: {}", operator.escape_debug()))),
    }
}
