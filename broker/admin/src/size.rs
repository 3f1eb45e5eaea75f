//! Sizes as Kubernetes writes them, in objects and in flags.

/// Bytes of a size such as `64Mi`, `1.5Gi` or `10G`, rounded up and at most `u64::MAX`; None for any other text.
pub fn byte_size(text: &str) -> Option<u64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, suffix) = text.split_at(digits);
    let unit: u64 = match suffix {
        "" => 1,
        "k" => 1_000,
        "M" => 1_000_000,
        "G" => 1_000_000_000,
        "T" => 1_000_000_000_000,
        "Ki" => 1 << 10,
        "Mi" => 1 << 20,
        "Gi" => 1 << 30,
        "Ti" => 1 << 40,
        _ => return None,
    };
    let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
    let scale = 10_u128.checked_pow(decimals.len().try_into().ok()?)?;
    let fraction = (u128::from(decimals.parse::<u64>().ok()?) * u128::from(unit)).div_ceil(scale);
    Some(whole.parse::<u64>().ok()?.saturating_mul(unit).saturating_add(fraction.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::byte_size;

    #[test]
    fn byte_sizes() {
        for (text, expected) in [
            ("1", Some(1)),
            ("10Gi", Some(10 << 30)),
            ("512Mi", Some(512 << 20)),
            ("3k", Some(3_000)),
            ("2T", Some(2_000_000_000_000)),
            ("", None),
            ("Gi", None),
            ("1.5Gi", Some(3 << 29)),
            ("0.1Ki", Some(103)),
            ("1.Gi", None),
            (".5Gi", None),
            ("1.2.3Gi", None),
            ("1gi", None),
            ("-1Gi", None),
            ("99999999999999999999Gi", None),
            ("999999999999999Ti", Some(u64::MAX)),
        ] {
            assert_eq!(byte_size(text), expected, "{text:?}");
        }
    }
}
