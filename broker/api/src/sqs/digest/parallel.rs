//! MD5 (RFC 1321) of several messages at once.
//!
//! Each step of MD5 needs the result of the one before, so a single message leaves most of a core idle. Here each message has a lane in
//! SIMD vectors. They are explicit, because the compiler leaves plain arrays scalar in some builds.

use std::array;
use std::sync::LazyLock;

use wide::u32x4;

/// Three 128-bit vectors hold a batch of ten.
const VECTORS: usize = 3;
pub(super) const LANES: usize = 4 * VECTORS;
const BLOCK_BYTES: usize = 64;
const INITIAL: [u32; 4] = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];

static SINES: LazyLock<[u32; 64]> =
    LazyLock::new(|| array::from_fn(|step| (((step + 1) as f64).sin().abs() * 4_294_967_296.0) as u32));

/// One word of each message.
type Words = [u32x4; VECTORS];

/// The digests of up to [`LANES`] messages. Takes the time of the longest.
pub(super) fn md5(messages: &[&[u8]]) -> Vec<[u8; 16]> {
    let mut digests = vec![[0; 16]; messages.len()];
    let mut state = INITIAL.map(|word| [u32x4::splat(word); VECTORS]);
    let mut words = [[u32x4::splat(0); VECTORS]; 16];
    for number in 0..messages.iter().map(|message| blocks(message)).max().unwrap_or(0) {
        for (lane, message) in messages.iter().enumerate() {
            for (word, bytes) in words.iter_mut().zip(block(message, number).as_chunks().0) {
                word[lane / 4].as_mut_array()[lane % 4] = u32::from_le_bytes(*bytes);
            }
        }
        compress(&mut state, &words);
        for lane in (0..messages.len()).filter(|lane| blocks(messages[*lane]) == number + 1) {
            let digest = state.map(|word| word[lane / 4].as_array()[lane % 4].to_le_bytes());
            digests[lane].copy_from_slice(digest.as_flattened());
        }
    }
    digests
}

/// Blocks of the message with its padding: one marker byte, zeros, and the length in eight bytes.
fn blocks(message: &[u8]) -> usize {
    (message.len() + 9).div_ceil(BLOCK_BYTES)
}

fn block(message: &[u8], number: usize) -> [u8; BLOCK_BYTES] {
    let (whole, rest) = message.as_chunks();
    whole.get(number).copied().unwrap_or_else(|| {
        let mut block = [0; BLOCK_BYTES];
        if number == whole.len() {
            block[..rest.len()].copy_from_slice(rest);
            block[rest.len()] = 0x80;
        }
        if number + 1 == blocks(message) {
            block[BLOCK_BYTES - 8..].copy_from_slice(&(message.len() as u64 * 8).to_le_bytes());
        }
        block
    })
}

fn compress(state: &mut [Words; 4], words: &[Words; 16]) {
    let (before, sines) = (*state, SINES.as_chunks().0);
    round(state, &sines[0], [7, 12, 17, 22], |i| &words[i], |b, c, d| d ^ (b & (c ^ d)));
    round(state, &sines[1], [5, 9, 14, 20], |i| &words[(5 * i + 1) % 16], |b, c, d| c ^ (d & (b ^ c)));
    round(state, &sines[2], [4, 11, 16, 23], |i| &words[(3 * i + 5) % 16], |b, c, d| b ^ c ^ d);
    round(state, &sines[3], [6, 10, 15, 21], |i| &words[7 * i % 16], |b, c, d| c ^ (b | !d));
    for (word, before) in state.as_flattened_mut().iter_mut().zip(before.as_flattened()) {
        *word += *before;
    }
}

#[inline(always)]
fn round<'a>(
    [a, b, c, d]: &mut [Words; 4],
    sines: &[u32; 16],
    shifts: [u32; 4],
    word: impl Fn(usize) -> &'a Words,
    mix: impl Fn(u32x4, u32x4, u32x4) -> u32x4 + Copy,
) {
    for i in [0, 4, 8, 12] {
        step(a, [b, c, d, word(i)], sines[i], shifts[0], mix);
        step(d, [a, b, c, word(i + 1)], sines[i + 1], shifts[1], mix);
        step(c, [d, a, b, word(i + 2)], sines[i + 2], shifts[2], mix);
        step(b, [c, d, a, word(i + 3)], sines[i + 3], shifts[3], mix);
    }
}

#[inline(always)]
fn step(
    a: &mut Words,
    [b, c, d, word]: [&Words; 4],
    sine: u32,
    shift: u32,
    mix: impl Fn(u32x4, u32x4, u32x4) -> u32x4,
) {
    for at in 0..VECTORS {
        let sum = a[at] + u32x4::splat(sine) + word[at] + mix(b[at], c[at], d[at]);
        a[at] = b[at] + (sum << shift | sum >> (32 - shift));
    }
}
