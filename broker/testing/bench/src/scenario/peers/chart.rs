//! The README's bar chart: a panel for each load, each with its own scale.

use super::{Column, PLAIN, Row};
use crate::contender::Load;
use crate::report::grouped;

const PANEL_WIDTH: usize = 420;
const LABEL_WIDTH: usize = 125;
const BAR_WIDTH_MAX: f64 = 215.0;
const LINE: usize = 22;
const MARGIN: usize = 16;

pub(super) fn svg(columns: &[Column]) -> String {
    let panel_height = (columns.len() + 2) * LINE;
    let (width, height) = (2 * PANEL_WIDTH + MARGIN, 2 * panel_height + 2 * LINE);
    let mut svg = format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="13" fill="#1f2937">
<rect width="100%" height="100%" rx="8" fill="#fff"/>
<text x="{MARGIN}" y="26" font-size="15">Durable 1 KiB messages per second, one server</text>
"##
    );
    for (at, load) in Load::ALL.into_iter().enumerate() {
        let (x, y) = (MARGIN + at % 2 * PANEL_WIDTH, 2 * LINE + MARGIN + at / 2 * panel_height);
        svg += &format!("<g transform=\"translate({x} {y})\">\n{}</g>\n", panel(columns, load.into()));
    }
    svg + "</svg>\n"
}

fn panel(columns: &[Column], load: Row) -> String {
    let highest = columns.iter().map(|column| column.rate(load)).fold(1.0, f64::max);
    let mut panel = format!("<text font-weight=\"bold\">{}</text>\n", load.name());
    for (row, column) in (1..).zip(columns) {
        let (name, rate) = (column.name(), grouped(column.rate(load)));
        let width = (column.rate(load) / highest * BAR_WIDTH_MAX) as usize;
        let colour = if name.starts_with(PLAIN) { "#2563eb" } else { "#9ca3af" };
        let (baseline, top, end) = (row * LINE, row * LINE - 12, LABEL_WIDTH + width + 6);
        panel += &format!(
            r#"<text y="{baseline}">{name}</text>
<rect x="{LABEL_WIDTH}" y="{top}" width="{width}" height="15" rx="2" fill="{colour}"/>
<text x="{end}" y="{baseline}">{rate}</text>
"#
        );
    }
    panel
}
