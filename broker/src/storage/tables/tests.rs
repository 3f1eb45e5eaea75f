use super::*;

fn key(prefix: u8, number: u32) -> Bytes {
    Bytes::from([&[prefix; PREFIX_BYTES][..], &number.to_be_bytes()].concat())
}

/// Writes a run in which all keys have a value of so many bytes, or a mark.
fn ingest(tables: &Tables, keys: impl IntoIterator<Item = Bytes>, bytes: Option<usize>) {
    let mut rows = keys.into_iter().map(|key| (key, bytes.map(|bytes| Bytes::from(vec![7; bytes]))));
    tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
}

/// It is empty and looks large, so somebody who needs room may well delete it.
#[test]
fn new_runs_are_the_newest_also_without_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    ingest(&tables, [key(1, 1)], Some(10));
    drop(tables);
    std::fs::remove_file(dir.path().join("0.jnl")).unwrap();

    let tables = Tables::open(dir.path(), 1 << 20).unwrap();
    ingest(&tables, [key(1, 1)], None);
    assert_eq!(tables.range(Tree::Log, ..).count(), 0);
}
