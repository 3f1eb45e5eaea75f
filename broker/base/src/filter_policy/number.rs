//! Numbers in a total order.

use serde_json::Value;

/// A JSON number. SNS compares doubles; integers beyond their precision stay distinct here, because they are usually ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Number {
    /// The bits of the nearest double, arranged to sort as the double does.
    nearest: i64,
    /// By how much an integer exceeds that double. For 64 bits, that is at most 1,024 either way.
    excess: i16,
}

impl Number {
    pub(super) const MIN: Self = Self { nearest: i64::MIN, excess: 0 };
    pub(super) const MAX: Self = Self { nearest: i64::MAX, excess: 0 };

    pub(super) fn of(value: &Value) -> Option<Self> {
        value.as_number().map(Self::from)
    }

    /// Bytes that sort as the numbers do.
    pub(super) fn sortable_bytes(self) -> impl Iterator<Item = u8> {
        (self.nearest ^ i64::MIN).to_be_bytes().into_iter().chain((self.excess ^ i16::MIN).to_be_bytes())
    }
}

impl From<&serde_json::Number> for Number {
    fn from(number: &serde_json::Number) -> Self {
        let double = number.as_f64().expect("without arbitrary precision, every number has a nearest double");
        let magnitude = double.abs().to_bits().cast_signed();
        Self {
            nearest: if double < 0.0 { -magnitude } else { magnitude },
            excess: number.as_i128().map_or(0, |integer| (integer - double as i128) as i16),
        }
    }
}
