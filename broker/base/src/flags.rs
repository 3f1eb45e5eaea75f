//! Value parsers that the flags of several commands share.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// Reads a number that is in a range, and names the range where it is not.
pub fn whole<N>(range: RangeInclusive<N>) -> impl Fn(&str) -> Result<N, String> + Clone
where
    N: FromStr + PartialOrd + Display + Clone,
{
    move |text| {
        let number = text.parse().ok().filter(|number| range.contains(number));
        number.ok_or_else(|| format!("allowed: a whole number from {} to {}", range.start(), range.end()))
    }
}

/// Reads a cluster id, as `/api/v1/broker` and `cmq-broker inspect` show it.
pub fn cluster_id(text: &str) -> Result<u128, String> {
    let id = cmq_admin::long_id(text).filter(|id| *id != 0);
    id.ok_or_else(|| "allowed: 32 hexadecimal digits, as `cmq-broker inspect` shows them".to_owned())
}
