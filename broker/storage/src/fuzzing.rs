//! The files that the storage keeps for itself.

use bytes::Bytes;
use cmq_base::fuzzing::Target;

use super::log::frame::{self, Numbers, PAGE};
use super::log::segment::Header;
use super::side_file::{self, Durable, Writer};
use super::{Tree, Write};

const SEED: u32 = 5;

pub const TARGETS: &[Target] = &[
    Target { name: "side_file", run: side_file, seeds: side_files },
    Target { name: "segment", run: segment, seeds: segments },
];

fn side_files() -> Vec<Vec<u8>> {
    let writer = Writer { format: 2, oldest_reader: 2, version: "0.1.0".into() };
    let durable = |number: u32| Durable { batch: u64::from(number) << 40, start: number, newest: number + 1 };
    [1, 5].map(|number| side_file::encode(number.into(), &durable(number), &writer).to_vec()).into()
}

fn side_file(input: &[u8]) {
    if let Ok(slot) = input.try_into()
        && let Some((round, durable, writer)) = side_file::decode(slot)
    {
        let again = side_file::encode(round, &durable, &writer);
        assert_eq!(
            side_file::decode(&again).map(|(round, durable, _)| (round, durable)),
            Some((round, durable))
        );
    }
}

fn frame(writes: &[Write]) -> Vec<u8> {
    let (mut bytes, numbers) = (Vec::new(), Numbers { frame: 1, batch: 1, ends_batch: true });
    frame::encode(&mut bytes, &mut Vec::new(), SEED, numbers, 0, writes.iter());
    bytes
}

fn segments() -> Vec<Vec<u8>> {
    let key = Bytes::from_static(b"key");
    let put = |tree, bytes| Write::Put(tree, key.clone(), vec![7; bytes].into());
    let small = frame(&[put(Tree::Log, 9), Write::Delete(Tree::State, key.clone())]);
    let header = Header { life: 1, seed: SEED, first_frame: 1, batch: 0, goes_on: false };
    vec![small, frame(&[put(Tree::Meta, 2 * PAGE)]), frame(&[]), header.encode().to_vec()]
}

/// As it is, and with a checksum that fits: it would keep all that is bent away from what is behind it.
fn segment(input: &[u8]) {
    // What it says is bounded by what is there.
    let _ = Header::decode(input);
    let check = |bytes: &[u8]| {
        if let Some(whole) = frame::decode(bytes, 0, SEED) {
            let ends = whole.rows.iter().filter_map(|row| row.value).map(|value| value.offset + value.length);
            assert!(ends.max().unwrap_or(0) as usize <= bytes.len());
        }
    };
    check(input);
    let mut mended = input.to_vec();
    if frame::mend(&mut mended, SEED).is_some() {
        check(&mended);
    }
}
