//! The AWS account and region that the broker stands in for.

use std::fmt;
use std::str::FromStr;

const DIGITS: usize = 12;
const REGION_CHARS_MAX: usize = 64;
/// Prefixes of the regions outside the partition `aws`, each with its partition.
const PARTITIONS: [(&str, &str); 7] = [
    ("cn-", "aws-cn"),
    ("us-gov-", "aws-us-gov"),
    ("us-iso-", "aws-iso"),
    ("us-isob-", "aws-iso-b"),
    ("eu-isoe-", "aws-iso-e"),
    ("us-isof-", "aws-iso-f"),
    ("eusc-", "aws-eusc"),
];

/// The twelve digits that URLs and ARNs show as the account; all zeros by default. It grants no rights.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccountId(u64);

/// A text is not an account id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("allowed: {DIGITS} digits, such as 123456789012")]
pub struct InvalidAccountId;

impl AccountId {
    /// The ARN of a resource of this account, in the partition of `region`.
    pub fn arn(self, service: &str, region: &str, resource: &str) -> String {
        format!("arn:{}:{service}:{region}:{self}:{resource}", partition(region))
    }
}

/// The AWS partition that a region belongs to.
pub fn partition(region: &str) -> &'static str {
    PARTITIONS.iter().find(|(prefix, _)| region.starts_with(prefix)).map_or("aws", |(_, partition)| partition)
}

impl FromStr for AccountId {
    type Err = InvalidAccountId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_valid = text.len() == DIGITS && text.bytes().all(|digit| digit.is_ascii_digit());
        text.parse().ok().filter(|_| is_valid).map(Self).ok_or(InvalidAccountId)
    }
}

impl fmt::Display for AccountId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0DIGITS$}", self.0)
    }
}

/// The name of an AWS region. It needs no escaping in ARNs, links and headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region(Box<str>);

/// A text is not the name of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("allowed: 1 to {REGION_CHARS_MAX} letters, digits, - and _, such as eu-west-1")]
pub struct InvalidRegion;

impl Region {
    /// The name, such as `eu-west-1`.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Display for Region {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Region {
    type Err = InvalidRegion;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_valid = (1..=REGION_CHARS_MAX).contains(&text.len())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        is_valid.then(|| Self(text.into())).ok_or(InvalidRegion)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_id_has_exactly_twelve_digits() {
        assert_eq!("001122223333".parse::<AccountId>().unwrap().to_string(), "001122223333");
        for invalid in ["", "1", "+11122223333", "1111222233334", "1111-2222-33"] {
            assert_eq!(invalid.parse::<AccountId>(), Err(InvalidAccountId), "{invalid}");
        }
    }

    #[test]
    fn a_region_is_one_word() {
        assert_eq!("eu-west-1".parse::<Region>().unwrap().as_str(), "eu-west-1");
        for invalid in ["", "eu:west", "eu west", &"r".repeat(65)] {
            assert_eq!(invalid.parse::<Region>(), Err(InvalidRegion), "{invalid}");
        }
    }

    #[test]
    fn the_partition_follows_from_the_region() {
        let arn = |region| AccountId::default().arn("sqs", region, "q");
        assert_eq!(arn("eu-west-1"), "arn:aws:sqs:eu-west-1:000000000000:q");
        assert_eq!(arn("cn-north-1"), "arn:aws-cn:sqs:cn-north-1:000000000000:q");
        assert_eq!(arn("us-gov-west-1"), "arn:aws-us-gov:sqs:us-gov-west-1:000000000000:q");
    }
}
