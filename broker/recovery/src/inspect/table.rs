//! The lists of a report that people read as tables.

use serde_json::Value;

/// A heading, and the JSON pointer of its value in an item.
type Column = (&'static str, &'static str);

/// The columns of topics, subscriptions and archives, which count the messages in their hidden queues.
const BACKLOG: &[Column] = &[
    ("NAME", "/name"),
    ("ID", "/id"),
    ("READY", "/counts/ready"),
    ("IN FLIGHT", "/counts/inFlight"),
    ("DELAYED", "/counts/delayed"),
];

/// The columns of each list, by its name in the report.
const TABLES: &[(&str, &[Column])] = &[
    (
        "queues",
        &[
            ("NAME", "/name"),
            ("ID", "/id"),
            ("KIND", "/kind"),
            ("READY", "/counts/ready"),
            ("IN FLIGHT", "/counts/inFlight"),
            ("DELAYED", "/counts/delayed"),
            ("REWINDABLE", "/counts/rewindable"),
            ("CLOSED", "/closed"),
            ("DEAD-LETTER QUEUE", "/deadLetter/queue"),
        ],
    ),
    ("topics", BACKLOG),
    ("subscriptions", BACKLOG),
    ("archives", BACKLOG),
    (
        "groups",
        &[
            ("GROUP", "/group"),
            ("TERM", "/term"),
            ("COMMIT", "/commit"),
            ("CHECKPOINT", "/checkpoint"),
            ("LAST ENTRY", "/lastEntry"),
            ("ENGINE", "/engineVersion"),
            ("VOTERS", "/voters"),
            ("LEARNERS", "/learners"),
        ],
    ),
    (
        "messages",
        &[
            ("ID", "/id"),
            ("STATE", "/state"),
            ("SENT MS", "/sentMs"),
            ("RECEIVES", "/receiveCount"),
            ("BYTES", "/bytes"),
            ("GROUP", "/group"),
            ("BODY", "/body"),
        ],
    ),
];

/// The lines of a list: a table if it has columns, otherwise one line an item.
pub(super) fn lines(list: &str, items: &[Value], show: fn(&Value) -> String) -> Vec<String> {
    let Some((_, columns)) = TABLES.iter().find(|(name, _)| *name == list) else {
        return items.iter().map(show).collect();
    };
    let mut lines = vec![String::new(); 1 + items.len()];
    for (index, (heading, pointer)) in columns.iter().enumerate() {
        let values = items.iter().map(|item| show(item.pointer(pointer).unwrap_or(&Value::Null)));
        let cells = Vec::from_iter([heading.to_string()].into_iter().chain(values));
        // The last column may hold whole bodies, and needs no padding.
        let widths = cells.iter().map(|cell| cell.chars().count() + 2);
        let width = widths.max().filter(|_| index + 1 < columns.len()).unwrap_or(0);
        lines.iter_mut().zip(cells).for_each(|(line, cell)| *line += &format!("{cell:width$}"));
    }
    lines
}
