use std::io::Read;

use serde_json::Value;

use super::buffer::LINES_MAX;
use super::*;

fn begin(audit: &Audit, level: Level, action: &'static str) -> Record {
    audit.begin(level, None, Event { action, ..Event::default() })
}

#[test]
fn levels_select_lines_and_equal_failures_are_summed() {
    for (level, expected) in [
        (Level::None, ""),
        (Level::Changes, "Purge Interrupted 1, Send Denied 3"),
        (Level::All, "Purge Interrupted 1, Send OK 1, Send Denied 3"),
    ] {
        let audit = Audit { level, ..Audit::default() };
        drop(begin(&audit, Level::Changes, "Purge"));
        for error in [Some("Denied"), None, Some("Denied"), Some("Denied")] {
            begin(&audit, Level::All, "Send").set_result(error);
        }
        let lines = audit.buffer.take_lines().into_iter().chain(audit.buffer.take_sums());
        let lines = lines.map(|(event, seen)| format!("{} {} {}", event.action, event.result, seen.count));
        assert_eq!(Vec::from_iter(lines).join(", "), expected);
    }
}

#[test]
fn a_blocked_pipe_loses_counted_lines_and_no_change() {
    let ((mut reader, pipe), lost) = (io::pipe().unwrap(), IntCounter::new("lost", "Lost.").unwrap());
    let (audit, writer) = Audit::start(Level::All, pipe, lost.clone()).unwrap();
    let sends = 3 * LINES_MAX as u64;
    (0..sends).for_each(|_| begin(&audit, Level::All, "Send").set_result(None));
    begin(&audit, Level::Changes, "Purge").set_result(None);
    drop(writer);

    let mut text = String::new();
    reader.read_to_string(&mut text).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let count = |action: &str| {
        lines
            .iter()
            .filter(|line| line["action"] == action)
            .filter_map(|line| line["count"].as_u64())
            .sum::<u64>()
    };
    assert!(lost.get() > 0);
    assert_eq!(["Purge", "LinesLost", "Send"].map(count), [1, lost.get(), sends - lost.get()]);
}
