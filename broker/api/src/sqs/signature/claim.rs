//! What a request says of its own signature.

use std::borrow::Cow;

use hyper::header::{AUTHORIZATION, DATE, HeaderName};
use memchr::{memchr_iter, memchr2_iter, memrchr_iter};
use percent_encoding::percent_decode_str;
use time::PrimitiveDateTime;
use time::format_description::BorrowedFormatItem;
use time::format_description::well_known::Rfc2822;
use time::macros::format_description;

use super::{EXPIRES_SECONDS_MAX, Head, Refused};
use crate::sqs::value::is_word;
use crate::sqs::{TARGET, as_text};

pub(super) const ALGORITHM: &str = "AWS4-HMAC-SHA256";
pub(super) const SERVICE: &str = "sqs";
/// What ends a scope.
pub(super) const TERMINATOR: &str = "aws4_request";
const AMZ_DATE: HeaderName = HeaderName::from_static("x-amz-date");
const STAMP: &[BorrowedFormatItem<'_>] = format_description!("[year][month][day]T[hour][minute][second]Z");
const REGION_CHARS_MAX: usize = 64;
/// Characters of a time stamp that are its day.
const DAY_CHARS: usize = 8;

const WRONG_ALGORITHM: Refused = incomplete("the algorithm", ALGORITHM);
const WRONG_CREDENTIAL: Refused = incomplete(
    "Credential",
    "KEY_ID/DAY/REGION/SERVICE/aws4_request, with the day of X-Amz-Date and the service that is called, such as sqs",
);
const WRONG_HEADERS: Refused = incomplete(
    "SignedHeaders",
    "lower-case names in alphabetical order with ; between them, among them host, and x-amz-target where it is sent",
);
const WRONG_SIGNATURE: Refused = incomplete("Signature", "64 hexadecimal digits");
const WRONG_DATE: Refused = incomplete("X-Amz-Date", "a time in UTC of the form 20260131T235959Z");
const WRONG_EXPIRES: Refused = incomplete("X-Amz-Expires", "a number of seconds from 1 to 604800");

pub(super) const fn incomplete(part: &'static str, due: &'static str) -> Refused {
    Refused::IncompleteSignature { part, due }
}

/// See the module.
#[derive(Debug)]
pub(super) struct Claim<'a> {
    credential: Cow<'a, str>,
    /// Names, in order and each once: so hashing them costs no more than the request has bytes.
    pub(super) signed_headers: Cow<'a, str>,
    pub(super) signature: Cow<'a, str>,
    /// When it was signed, as it stands in the signed text.
    pub(super) stamp: Cow<'a, str>,
    /// The same in Unix seconds.
    pub(super) signed_at_s: u64,
    /// Seconds that a presigned URL is good for; None: as long as the clock skew allows.
    expires_s: Option<u64>,
    /// Whether the signature is in the URL.
    pub(super) is_presigned: bool,
    /// Whether no other call has the same signature, not even the same one when it is tried again.
    pub(super) is_of_one_attempt: bool,
}

impl<'a> Claim<'a> {
    /// Finds the signature in the header, or else among the parameters.
    pub(super) fn read(head: &Head<'a>) -> Result<Self, Refused> {
        let mut claim = match head.headers.get(AUTHORIZATION) {
            Some(value) => Self::of_header(head, as_text(value).ok_or(WRONG_CREDENTIAL)?),
            None => Self::of_parameters(head.query),
        }?;
        let names = Vec::from_iter(claim.signed_names());
        let has_capitals =
            claim.signed_headers.bytes().fold(false, |found, it| found | it.is_ascii_uppercase());
        let is_in_order = names.is_sorted_by(|one, next| one < next) && !has_capitals;
        let covers = |name| names.contains(&name);
        // Without the target, a signed call could be turned into another one.
        let covers_target = covers("x-amz-target") || !head.headers.contains_key(TARGET);
        if !(is_in_order && covers("host") && covers_target) {
            return Err(WRONG_HEADERS);
        }
        claim.is_of_one_attempt = covers("amz-sdk-invocation-id") && covers("amz-sdk-request");
        Ok(claim)
    }

    fn of_header(head: &Head<'a>, value: &'a str) -> Result<Self, Refused> {
        if !value.strip_prefix(ALGORITHM).is_some_and(|rest| rest.is_empty() || rest.starts_with(' ')) {
            return Err(WRONG_ALGORITHM);
        }
        // The signature of a presigned URL would be right here too, and would outlive the URL.
        if form_urlencoded::parse(head.query.as_bytes()).any(|(name, _)| name == "X-Amz-Expires") {
            return Err(incomplete("X-Amz-Expires", "left out where the signature is in a header"));
        }
        let [credential, signed_headers, signature] =
            members(value, ["Credential", "SignedHeaders", "Signature"]);
        let (stamp, signed_at_s) = match head.headers.get(AMZ_DATE) {
            Some(stamp) => read_stamp(Cow::Borrowed(stamp.to_str().map_err(|_| WRONG_DATE)?)),
            None => head.headers.get(DATE).and_then(|date| date.to_str().ok()).and_then(stamp_of_date),
        }
        .ok_or(WRONG_DATE)?;
        Ok(Self {
            credential: credential.ok_or(WRONG_CREDENTIAL)?.into(),
            signed_headers: signed_headers.ok_or(WRONG_HEADERS)?.into(),
            signature: signature.ok_or(WRONG_SIGNATURE)?.into(),
            stamp,
            signed_at_s,
            expires_s: None,
            is_presigned: false,
            is_of_one_attempt: false,
        })
    }

    fn of_parameters(query: &'a str) -> Result<Self, Refused> {
        let find = |name, or| {
            let value = parameter(query, name).map(|value| percent_decode_str(value).decode_utf8());
            value.and_then(Result::ok).ok_or(or)
        };
        if find("X-Amz-Algorithm", Refused::MissingAuthenticationToken)? != ALGORITHM {
            return Err(WRONG_ALGORITHM);
        }
        // By its decoded name, as it is signed: escaping a letter must not hide the expiry.
        let expires = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "X-Amz-Expires");
        let expires_s = expires.map(|(_, seconds)| seconds.parse()).transpose().map_err(|_| WRONG_EXPIRES)?;
        if expires_s.is_some_and(|seconds| !(1..=EXPIRES_SECONDS_MAX).contains(&seconds)) {
            return Err(WRONG_EXPIRES);
        }
        let (stamp, signed_at_s) = read_stamp(find("X-Amz-Date", WRONG_DATE)?).ok_or(WRONG_DATE)?;
        Ok(Self {
            credential: find("X-Amz-Credential", WRONG_CREDENTIAL)?,
            signed_headers: find("X-Amz-SignedHeaders", WRONG_HEADERS)?,
            signature: find("X-Amz-Signature", WRONG_SIGNATURE)?,
            stamp,
            signed_at_s,
            expires_s,
            is_presigned: true,
            is_of_one_attempt: false,
        })
    }

    pub(super) fn signed_names(&self) -> impl Iterator<Item = &str> {
        split(&self.signed_headers, memchr_iter(b';', self.signed_headers.as_bytes()))
    }

    /// Whose signature it is said to be.
    pub(super) fn credential(&self, service: &str) -> Result<Credential<'_>, Refused> {
        let is_in_scope = |credential: &Credential<'_>| {
            credential.service == service && self.stamp.get(..DAY_CHARS) == Some(credential.date)
        };
        Credential::read(&self.credential).filter(is_in_scope).ok_or(WRONG_CREDENTIAL)
    }

    /// Whether it counts now. Where clocks may differ by any time, the end of a presigned URL still holds: who made it
    /// chose it.
    pub(super) fn check_time(&self, clock_skew_s: Option<u64>, now_s: u64) -> Result<(), Refused> {
        let from_s = clock_skew_s.map_or(0, |allowed| self.signed_at_s.saturating_sub(allowed));
        let lasts_s = self.expires_s.or(clock_skew_s).unwrap_or(u64::MAX);
        let to_s = self.signed_at_s.saturating_add(lasts_s);
        if !(from_s..=to_s).contains(&now_s) {
            return Err(Refused::RequestExpired { from_s, to_s, now_s });
        }
        Ok(())
    }
}

/// Key and scope of a signature.
#[derive(Debug)]
pub(super) struct Credential<'a> {
    pub(super) key_id: &'a str,
    /// Everything after the id.
    pub(super) scope: &'a str,
    pub(super) date: &'a str,
    pub(super) region: &'a str,
    pub(super) service: &'a str,
}

impl<'a> Credential<'a> {
    /// Reads from the end, for an id may have slashes.
    fn read(text: &'a str) -> Option<Self> {
        let mut parts = parts_from_end(text);
        let parts @ [TERMINATOR, service, region, date] =
            [parts.next()?, parts.next()?, parts.next()?, parts.next()?]
        else {
            return None;
        };
        let key_id = &text[..text.len().checked_sub(parts.iter().map(|part| 1 + part.len()).sum())?];
        is_region(region).then(|| Self { key_id, scope: &text[key_id.len() + 1..], date, region, service })
    }
}

/// Whether a text can be the name of a region, and so a part of other names.
pub(super) fn is_region(text: &str) -> bool {
    is_word(text, REGION_CHARS_MAX)
}

/// The first member of each name in an authorization header.
pub(super) fn members<'a, const N: usize>(authorization: &'a str, names: [&str; N]) -> [Option<&'a str>; N] {
    let mut values = [None; N];
    for member in split(authorization, memchr2_iter(b' ', b',', authorization.as_bytes())) {
        for (value, name) in values.iter_mut().zip(names) {
            *value = value.or_else(|| member.strip_prefix(name)?.strip_prefix('='));
        }
        if values.iter().all(Option::is_some) {
            break;
        }
    }
    values
}

/// The parts between the places of ASCII separators. `str::split` takes several times as long.
fn split(text: &str, separators: impl Iterator<Item = usize>) -> impl Iterator<Item = &str> {
    let mut start = 0;
    separators.chain([text.len()]).map(move |end| &text[std::mem::replace(&mut start, end + 1)..end])
}

/// The parts of a credential, the last one first. `str::rsplit` takes several times as long.
pub(super) fn parts_from_end(credential: &str) -> impl Iterator<Item = &str> {
    let starts = memrchr_iter(b'/', credential.as_bytes()).map(|slash| slash + 1).chain([0]);
    let mut after = credential.len() + 1;
    starts.map(move |start| &credential[start..std::mem::replace(&mut after, start) - 1])
}

/// The value of a parameter, with its escapes.
pub(super) fn parameter<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

fn read_stamp(text: Cow<'_, str>) -> Option<(Cow<'_, str>, u64)> {
    let at = PrimitiveDateTime::parse(&text, STAMP).ok()?.assume_utc();
    Some((text, at.unix_timestamp().try_into().ok()?))
}

/// The time stamp that a client signs who sends only a `Date`.
fn stamp_of_date(date: &str) -> Option<(Cow<'_, str>, u64)> {
    let at = PrimitiveDateTime::parse(date, &Rfc2822).ok()?;
    read_stamp(Cow::Owned(at.format(STAMP).ok()?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_credential_is_split_as_the_standard_library_would(text in "([aé/]{0,9})(/aws4_request)?") {
            prop_assert!(parts_from_end(&text).eq(text.rsplit('/')));
            let due = match Vec::from_iter(text.rsplitn(5, '/'))[..] {
                [TERMINATOR, service, region, date, id] if is_region(region) => Some([id, date, region, service]),
                _ => None,
            };
            prop_assert_eq!(Credential::read(&text).map(|it| [it.key_id, it.date, it.region, it.service]), due);
        }
    }
}
