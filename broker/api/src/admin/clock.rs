//! The clock of queues, which tests may turn.

use std::time::Duration;

use cmq_admin::Clock;
use cmq_cluster::types::ServiceError;
use cmq_replication::runtime::AdvanceError;
use hyper::StatusCode;

use super::frame::Need::{Change, Read};
use super::frame::{ApiError, Call, Parameter, Route, Values};

/// By how much one call may turn the clock: ten years.
const ADVANCE_MAX: Duration = Duration::from_secs(3_650 * 86_400);
/// What a duration may be, for who sent something else.
const DURATIONS: &str = "a duration of up to 3650d in ms, s, m, h and d, such as 15m, 1h30m or 14d";

const ADVANCE: &[Parameter] =
    &[Parameter::new("advance", Values::Any, "Required: a duration such as `15m`, `1h30m` or `14d`.")];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /clock", "getClock", Read, get).about("Read the clock that queues use."),
        Route::new("POST /clock", "advanceClock", Change, advance)
            .query(ADVANCE)
            .about("Advance the clock of `--clock manual`."),
    ]
}

async fn get(call: Call) -> Result<Clock, ApiError> {
    let (now_ms, is_manual) = call.service()?.cluster().clock();
    Ok(Clock { clock: if is_manual { "manual" } else { "system" }.into(), now_ms })
}

async fn advance(call: Call) -> Result<Clock, ApiError> {
    let by = duration(call.query.get("advance").unwrap_or_default())?;
    Ok(Clock { now_ms: call.service()?.advance_clock(by).await?, ..get(call).await? })
}

/// Reads a duration such as `1h30m`.
pub(super) fn duration(text: &str) -> Result<Duration, ApiError> {
    let read = || {
        let (mut rest, mut total_ms) = (text, 0_u64);
        while !rest.is_empty() {
            let (number, behind) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
            let (unit, next) =
                behind.split_at(behind.find(|c: char| c.is_ascii_digit()).unwrap_or(behind.len()));
            let unit_ms = match unit {
                "ms" => 1,
                "s" => 1_000,
                "m" => 60_000,
                "h" => 3_600_000,
                "d" => 86_400_000,
                _ => return None,
            };
            total_ms = total_ms.checked_add(number.parse::<u64>().ok()?.checked_mul(unit_ms)?)?;
            rest = next;
        }
        let total = Duration::from_millis(total_ms);
        (!text.is_empty() && total <= ADVANCE_MAX).then_some(total)
    };
    read().ok_or_else(|| ApiError::parameter("advance", text, DURATIONS))
}

impl From<AdvanceError> for ApiError {
    fn from(error: AdvanceError) -> Self {
        let message = error.to_string();
        match error {
            AdvanceError::NotManual => Self::new(StatusCode::CONFLICT, "clock_not_manual", message),
            AdvanceError::StillDue => Self::new(StatusCode::SERVICE_UNAVAILABLE, "still_due", message)
                .allowing("advance=0s, which waits for the rest"),
            AdvanceError::Query(error) => ServiceError::from(error).into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        for (text, seconds) in
            [("15m", 900.0), ("1h30m", 5_400.0), ("0s", 0.0), ("250ms", 0.25), ("3650d", 315_360_000.0)]
        {
            assert_eq!(duration(text).unwrap().as_secs_f64(), seconds, "{text}");
        }
        for text in [
            "",
            "15",
            "m",
            "-1s",
            "1.5h",
            "1 h",
            "15M",
            "1w",
            "3651d",
            "99999999999999999999d",
            "9999999999999999d",
        ] {
            let error = duration(text).unwrap_err();
            assert_eq!(error.code, "invalid_parameter", "{text}");
            assert!(error.allowed.unwrap().contains("such as 15m"));
        }
    }
}
