//! The schedules of Queues: what the definition cannot check, and when they fire.

use std::path::Path;

use cmq_queues::schedules::{self, Cron, Invalid};
use serde::Serialize;

use crate::field::{FieldError, FieldPath, Step};
use crate::{Manifests, Queue};

/// Enough to show the rhythm of an expression.
const TICKS_SHOWN: usize = 3;

/// When a schedule would fire if it were declared now.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Forecast {
    /// The Queue, as `NAMESPACE/NAME`.
    pub queue: String,
    /// The name of the schedule.
    pub name: String,
    /// In RFC 3339 and the schedule's time zone. Empty if it is suspended.
    pub next_ticks: Vec<String>,
}

impl Manifests {
    /// The first ticks of the schedules in some files, after a Unix time.
    pub fn forecasts(&self, now_ms: u64, is_wanted: impl Fn(&Path) -> bool) -> Vec<Forecast> {
        let forecasts = self.objects.iter().filter(|object| is_wanted(&object.file)).flat_map(|object| {
            object.content.definition().schedules.iter().map(move |schedule| {
                let cron = Cron::parse(&schedule.cron, &schedule.time_zone).expect("its Queue was checked");
                let ticks = cron.ticks_after(now_ms).take(if schedule.suspend { 0 } else { TICKS_SHOWN });
                Forecast {
                    queue: format!("{}/{}", object.namespace, object.name),
                    name: schedule.name.clone(),
                    next_ticks: ticks.map(|tick| cron.local(tick)).collect(),
                }
            })
        });
        forecasts.collect()
    }
}

pub(super) fn errors(queue: &Queue) -> Vec<FieldError> {
    let error = |Invalid { index, field, problem, allowed, .. }| {
        let path =
            FieldPath::of(["spec", "schedules"]).join(Step::Index(index)).join(Step::Key(field.into()));
        FieldError { path, problem, allowed }
    };
    schedules::check(&queue.definition().schedules, &queue.definition().into())
        .into_iter()
        .map(error)
        .collect()
}

#[cfg(test)]
mod tests {
    use cmq_admin::names::Naming;

    use crate::{Texts, examine};

    const EXAMPLE: &str = include_str!("../../../examples/schedules.yaml");

    #[test]
    fn a_forecast_is_in_the_zone_of_its_schedule() {
        let ticks = |text: String| {
            examine(&Texts::of("a.yaml".as_ref(), text), Naming::Shared)
                .0
                .forecasts(0, |_| true)
                .remove(0)
                .next_ticks
        };
        assert_eq!(ticks(EXAMPLE.into()), [1, 2, 3].map(|day| format!("1970-01-0{day}T02:00:00+01:00")));
        assert!(ticks(EXAMPLE.replace("timeZone: Europe/Berlin", "suspend: true")).is_empty());
    }

    #[test]
    fn a_mistake_has_its_field_and_line() {
        for (right, wrong, field) in [
            ("0 2 * * *", "0 2 30 2 *", "spec.schedules[0].cron"),
            ("Europe/Berlin", "Berlin", "spec.schedules[0].timeZone"),
            ("* * * * *", "* * * * * *", "spec.schedules[1].cron"),
        ] {
            let (_, problems) =
                examine(&Texts::of("a.yaml".as_ref(), EXAMPLE.replace(right, wrong)), Naming::Shared);
            let line = EXAMPLE.lines().position(|line| line.contains(right)).unwrap() as u64 + 1;
            assert_eq!(Vec::from_iter(problems.iter().map(|it| (&*it.field, it.line))), [(field, line)]);
        }
    }
}
