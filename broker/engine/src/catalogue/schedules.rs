//! The labels that hold the schedules of a declared queue, from engine version 3 on.
//!
//! A declaration has a line for each schedule, in the service's encoding. The part before the first tab decides when it fires. The
//! catalogue notes when that part first appeared, so a repeated declaration never moves the start of a schedule.

use super::Labels;
use super::keys::{DECLARED_AT, SCHEDULES, STARTS};

impl Labels {
    /// The lines of the schedules that are in force.
    pub fn schedules(&self) -> Option<&str> {
        self.get(STARTS).and(self.get(SCHEDULES))
    }

    /// Each of those lines, with the time after which it has ticks.
    pub fn started_schedules(&self) -> impl Iterator<Item = (&str, u64)> {
        let [lines, starts] = [SCHEDULES, STARTS].map(|name| self.get(name).unwrap_or_default().lines());
        lines.zip(starts.map_while(|start| start.parse().ok()))
    }

    /// These labels for a declaration with other schedules, or without any.
    #[must_use]
    pub fn with_schedules(&self, lines: Option<&str>) -> Self {
        self.with(&[
            (SCHEDULES.into(), lines.map(Into::into)),
            (STARTS.into(), None),
            (DECLARED_AT.into(), None),
        ])
    }

    /// These labels for a declaration whose new schedules start at this time, and not at its stamp.
    #[must_use]
    pub fn declared_at(&self, time_ms: Option<u64>) -> Self {
        self.with(&[(DECLARED_AT.into(), time_ms.map(|time_ms| time_ms.to_string().into()))])
    }

    /// These labels after a declaration at `stamp_ms` has put its schedules into force.
    #[must_use]
    pub fn with_schedules_of(&self, declared: &Self, stamp_ms: u64) -> Self {
        let now_ms = declared.get(DECLARED_AT).and_then(|time| time.parse().ok()).unwrap_or(stamp_ms);
        let start = |line: &str| {
            let kept =
                self.started_schedules().find(|(old, _)| old.split('\t').next() == line.split('\t').next());
            format!("{}\n", kept.map_or(now_ms, |(_, start_ms)| start_ms))
        };
        let lines = declared.get(SCHEDULES);
        self.with_schedules(lines)
            .with(&[(STARTS.into(), lines.map(|lines| lines.lines().map(start).collect()))])
    }
}
