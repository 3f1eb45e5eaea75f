//! Passes on the output of a runtime in whole lines, so that the lines of several runtimes do not mix.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::process::Command;
use std::thread;

use tokio::sync::mpsc;

/// A longer line is passed on in pieces.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// The clients for Python and Node.js join the lines of a traceback with carriage returns, and a terminal shows only the last one.
/// The indent keeps the lines together for collectors of logs.
const CONTINUATION: &[u8] = b"\n  ";

/// Copies a command's standard output and error to those of this process, on threads that a slow reader may block.
pub(super) struct Relay {
    /// Each thread holds a sender until its pipe ends.
    threads: mpsc::Receiver<()>,
}

impl Relay {
    pub(super) fn start(command: &mut Command) -> io::Result<Self> {
        let (sender, threads) = mpsc::channel(1);
        command.stdout(pipe_to(io::stdout(), sender.clone())?).stderr(pipe_to(io::stderr(), sender)?);
        Ok(Self { threads })
    }

    /// Waits until all output has been passed on.
    pub(super) async fn ended(&mut self) {
        self.threads.recv().await;
    }
}

fn pipe_to(target: impl Write + Send + 'static, alive: mpsc::Sender<()>) -> io::Result<io::PipeWriter> {
    let (reader, writer) = io::pipe()?;
    thread::Builder::new().spawn(move || {
        copy_lines(reader, target);
        drop(alive);
    })?;
    Ok(writer)
}

fn copy_lines(source: impl Read, mut target: impl Write) {
    let (mut source, mut line) = (BufReader::new(source), Vec::new());
    while source.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line).is_ok_and(|bytes| bytes > 0) {
        let is_piece = line.len() as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n");
        while !is_piece && line.pop_if(|last| matches!(last, b'\r' | b'\n')).is_some() {}
        let mut text = Vec::from_iter(line.split(|byte| *byte == b'\r')).join(CONTINUATION);
        text.extend((!is_piece).then_some(b'\n'));
        // A closed output must not fail the function.
        _ = target.write_all(&text);
        line.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_ends_of_lines_change() {
        let long = [vec![b'x'; 2 * LINE_BYTES_MAX as usize + 1], vec![b'\n']].concat();
        for (printed, shown) in [
            (&b"{\"level\": \"\xff\"} \n\nnext\n"[..], &b"{\"level\": \"\xff\"} \n\nnext\n"[..]),
            (b"Error\rTraceback\r File\r\n", b"Error\n  Traceback\n   File\n"),
            (b"last words", b"last words\n"),
            (&long, &long),
        ] {
            let mut target = Vec::new();
            copy_lines(printed, &mut target);
            assert!(target == shown, "{:.100}", String::from_utf8_lossy(&target));
        }
    }
}
