//! Bodies as frameworks write them, and bodies that reach the limits.

use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::bufread::{GzEncoder, ZlibEncoder};
use serde_json::json;

use super::*;

const ORDER: &str = r#"{"z":123456789012345678901234567890,"a":"Müller?>>"}"#;

fn packed(mut stream: impl Read) -> String {
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).unwrap();
    STANDARD.encode(bytes)
}

fn gzip(text: &str) -> String {
    packed(GzEncoder::new(text.as_bytes(), Compression::fast()))
}

fn show(body: &str) -> Option<Decoded> {
    Decoder::default().show(body.as_bytes(), usize::MAX)
}

#[test]
fn each_wrapping_gives_the_same_text() {
    let zlib = packed(ZlibEncoder::new(ORDER.as_bytes(), Compression::default()));
    let celery = json!({"body": zlib, "content-encoding": "utf-8", "properties": {}}).to_string();
    let base64 = STANDARD.encode(ORDER);
    for (body, encodings) in [
        (format!("{}\r\n{}\n", &base64[..60], &base64[60..]), "base64"),
        (base64, "base64"),
        (URL_SAFE_NO_PAD.encode(ORDER), "base64"),
        (gzip(ORDER), "base64 gzip"),
        (json!(ORDER).to_string(), "json"),
        (ORDER.replace('ü', "\\u00fc"), "json"),
        (json!({"TopicArn": "t", "Message": ORDER}).to_string(), "sns json"),
        (json!({"TopicArn": "t", "Message": gzip(ORDER)}).to_string(), "sns base64 gzip"),
        (STANDARD.encode(celery), "celery base64 zlib"),
    ] {
        let shown = show(&body).expect(&body);
        assert_eq!((&*shown.encodings.join(" "), shown.truncated), (encodings, false), "{body}");
        assert_eq!(shown.payload.unwrap_or(shown.text), ORDER);
    }
}

#[test]
fn plain_and_broken_bodies_stay_as_they_are() {
    let cut_off = &gzip(ORDER)[..40];
    for body in [ORDER, "customer", "dGVzdGVy", "[1,2,3,4,5,6]", r#"["a\nb","\ud800"]"#, r#"{"a":"#, cut_off]
    {
        assert_eq!(show(body), None, "{body}");
    }
}

#[test]
fn binary_layers_are_searched_but_not_shown() {
    let pickle = STANDARD.encode(b"\x80\x04\x95\x8c\x0aorder-4711");
    assert!(Decoder::default().any_layer(pickle.as_bytes(), |layer| layer.ends_with(b"4711")));
    assert_eq!(show(&pickle), None);
    assert!(!Decoder::default().any_layer(b"00800000-0011-8600-848a-4498a184ccd8", |_| true));
}

#[test]
fn decoding_stops_at_its_limits_and_says_so() {
    let large = gzip(&"€".repeat(DECODED_BYTES_MAX / 2));
    let many = json!(vec![gzip("a"); 2_000]).to_string();
    let deep = (0..=DECODED_DEPTH_MAX).fold(ORDER.to_owned(), |text, _| STANDARD.encode(text));
    for body in [large, many, deep] {
        let mut decoder = Decoder::default();
        let shown = decoder.show(body.as_bytes(), usize::MAX).unwrap();
        assert!(shown.truncated && shown.text.len() <= SHOWN_BYTES_MAX);
        assert!(decoder.spent_bytes() <= DECODED_BYTES_MAX + STREAM_COST_BYTES);
    }
    assert_eq!(show(&("[".repeat(100_000) + &"]".repeat(100_000))), None);
}
