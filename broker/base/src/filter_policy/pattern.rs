//! The operators of a filter policy that apply to strings.

use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::Value;

use super::index::{Form, Keys};
use super::{Invalid, invalid};

/// Bytes that a search in a text reads in about the time of one comparison.
const BYTES_PER_STEP: usize = 16;

#[derive(Debug)]
pub(super) enum Pattern {
    Prefix(String),
    Suffix(String),
    /// The operand of `equals-ignore-case`, in lower case.
    Caseless(String),
    CaselessPrefix(String),
    CaselessSuffix(String),
    /// The literal parts around the stars.
    Wildcard(Vec<String>),
    Cidr(IpNet),
}

impl Pattern {
    pub(super) fn parse(operator: &str, operand: &Value) -> Result<Self, Invalid> {
        let only_member = operand.as_object().filter(|members| members.len() == 1);
        match (operator, only_member.and_then(|members| members.get("equals-ignore-case")?.as_str())) {
            ("prefix", Some(text)) => Ok(Self::CaselessPrefix(lowercase(text).collect())),
            ("suffix", Some(text)) => Ok(Self::CaselessSuffix(lowercase(text).collect())),
            _ => Self::of_text(operator, operand),
        }
    }

    /// For an operand that must be a string.
    pub(super) fn of_text(operator: &str, operand: &Value) -> Result<Self, Invalid> {
        // SNS calls a `cidr` pattern a prefix in this error.
        let name = if operator == "cidr" { "prefix" } else { operator };
        let text =
            || operand.as_str().ok_or_else(|| invalid(format!("{name} match pattern must be a string")));
        match operator {
            "prefix" => Ok(Self::Prefix(text()?.to_owned())),
            "suffix" => Ok(Self::Suffix(text()?.to_owned())),
            "equals-ignore-case" => Ok(Self::Caseless(lowercase(text()?).collect())),
            "exactly" => Ok(Self::Wildcard(vec![text()?.to_owned()])),
            "wildcard" => Ok(Self::wildcard(text()?)),
            "cidr" => Self::cidr(text()?),
            _ => Err(invalid(format!("Unrecognized match type {}", operator.escape_debug()))),
        }
    }

    /// A backslash escapes a star or another backslash.
    fn wildcard(pattern: &str) -> Self {
        let (mut parts, mut part) = (Vec::new(), String::new());
        let mut characters = pattern.chars().peekable();
        while let Some(character) = characters.next() {
            match character {
                '*' if characters.peek() == Some(&'*') => {}
                '*' => parts.push(std::mem::take(&mut part)),
                '\\' => part.push(characters.next_if(|next| matches!(next, '*' | '\\')).unwrap_or('\\')),
                literal => part.push(literal),
            }
        }
        parts.push(part);
        Self::Wildcard(parts)
    }

    fn cidr(block: &str) -> Result<Self, Invalid> {
        let halves = block.split_once('/').filter(|(_, bits)| !bits.contains('/'));
        let (address, bits) = halves.ok_or_else(|| invalid("Malformed CIDR, one '/' required"))?;
        let bits: u32 = bits.parse().map_err(|_| invalid("Malformed CIDR, mask bits must be an integer"))?;
        let network: IpAddr = address
            .parse()
            .map_err(|_| invalid(format!("Nonstandard IP address: {}", address.escape_debug())))?;
        let width = if network.is_ipv4() { 32 } else { 128 };
        let block = u8::try_from(bits).ok().and_then(|bits| IpNet::new(network, bits).ok());
        block
            .map(Self::Cidr)
            .ok_or_else(|| invalid(format!("Malformed CIDR, mask bits must be at most {width}")))
    }

    /// The keys of exactly the texts that match. None: they are no range of any index.
    pub(super) fn exact_keys(&self) -> Option<Keys> {
        match self {
            Self::Prefix(prefix) => Some(Keys::of_affix(Form::Plain, prefix)),
            Self::Suffix(suffix) => Some(Keys::of_affix(Form::Reversed, suffix)),
            Self::Caseless(text) => Some(Keys::of_text(Form::Lowercase, text)),
            Self::CaselessPrefix(prefix) => Some(Keys::of_affix(Form::Lowercase, prefix)),
            Self::CaselessSuffix(suffix) => Some(Keys::of_affix(Form::LowercaseReversed, suffix)),
            Self::Cidr(block) => Some(Keys::of_block(block)),
            Self::Wildcard(parts) => match &parts[..] {
                [text] => Some(Keys::of_text(Form::Plain, text)),
                [first, last] if last.is_empty() => Some(Keys::of_affix(Form::Plain, first)),
                [first, last] if first.is_empty() => Some(Keys::of_affix(Form::Reversed, last)),
                _ => None,
            },
        }
    }

    /// Ranges each of which has all texts that match.
    pub(super) fn necessary_keys(&self) -> Vec<Keys> {
        match (self.exact_keys(), self) {
            (None, Self::Wildcard(parts)) if let [first, middle @ .., last] = &parts[..] => {
                let ends = [Keys::of_affix(Form::Plain, first), Keys::of_affix(Form::Reversed, last)];
                ends.into_iter().chain(middle.iter().flat_map(|part| Keys::of_infix(part))).collect()
            }
            (exact, _) => Vec::from_iter(exact),
        }
    }

    /// What [`Pattern::matches`] may cost, in comparisons of short scalars.
    pub(super) fn steps_for(&self, text: &str) -> usize {
        let searched = match self {
            Self::Wildcard(parts) if parts.len() > 2 => {
                text.len() + text.len().min(parts.len()) * BYTES_PER_STEP
            }
            Self::Caseless(own) | Self::CaselessPrefix(own) | Self::CaselessSuffix(own) => {
                own.len().min(text.len())
            }
            _ => 0,
        };
        1 + searched / BYTES_PER_STEP
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        match self {
            Self::Prefix(prefix) => text.starts_with(prefix),
            Self::Suffix(suffix) => text.ends_with(suffix),
            Self::Caseless(expected) => lowercase(text).eq(expected.chars()),
            Self::CaselessPrefix(prefix) => begins_with(lowercase(text), prefix.chars()),
            Self::CaselessSuffix(suffix) => begins_with(lowercase(text).rev(), suffix.chars().rev()),
            Self::Wildcard(parts) => matches_wildcard(parts, text),
            Self::Cidr(block) => text.parse().is_ok_and(|address: IpAddr| block.contains(&address)),
        }
    }
}

pub(super) fn lowercase(text: &str) -> impl DoubleEndedIterator<Item = char> {
    text.chars().flat_map(char::to_lowercase)
}

fn begins_with(mut text: impl Iterator<Item = char>, mut start: impl Iterator<Item = char>) -> bool {
    start.all(|character| text.next() == Some(character))
}

/// The earliest occurrence of a part leaves the most room for the others, so no backtracking is needed.
fn matches_wildcard(parts: &[String], text: &str) -> bool {
    let [first, middle @ .., last] = parts else { return parts == [text] };
    let Some(inner) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else { return false };
    // The length is compared first, because a search takes time linear in the part even when the text is short.
    let rest = middle.iter().try_fold(inner, |rest, part| {
        if part.len() > rest.len() { None } else { rest.split_once(part).map(|(_, after)| after) }
    });
    rest.is_some()
}
