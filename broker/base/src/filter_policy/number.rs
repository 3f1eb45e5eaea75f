//! Numbers in a total order.

use serde_json::Value;

/// A JSON number. SNS compares doubles; integers beyond their precision stay distinct here, because they are usually ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Number {
    /// The bits of the nearest double, arranged to sort as the double does.
    nearest: i64,
    /// By how much an integer exceeds that double.
    excess: i128,
}

impl Number {
    pub(super) fn of(value: &Value) -> Option<Self> {
        let number = value.as_number()?;
        let double = number.as_f64()?;
        let magnitude = double.abs().to_bits().cast_signed();
        Some(Self {
            nearest: if double < 0.0 { -magnitude } else { magnitude },
            excess: number.as_i128().map_or(0, |integer| integer - double as i128),
        })
    }
}
