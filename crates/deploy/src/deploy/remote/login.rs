//! Gets a script past the user's login shell, which may be tcsh or fish and may print a greeting.

use std::fmt::Write as _;
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// Separates the output of the shell's start-up files from that of the script.
const MARKER: &str = "hcddl-output-begins";
const GREETING_BYTES_MAX: u64 = 1 << 20;

/// A command line that runs `script` in `sh`, in the home directory.
///
/// Shells disagree about quotes, backslashes, `!` and newlines within single quotes, so these travel as octal escapes.
pub(super) fn command(script: &str) -> String {
    let mut encoded = String::new();
    for byte in script.bytes() {
        if (b' '..=b'~').contains(&byte) && !b"'\\!".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            let _ = write!(encoded, "\\0{byte:03o}");
        }
    }
    format!("exec sh -c 'echo {MARKER}; cd 2>/dev/null; eval \"$(printf %b \"$1\")\"' sh '{encoded}'")
}

/// Reads up to the script's own output.
pub(super) async fn skip_greeting<R: AsyncRead + Unpin>(stdout: R) -> io::Result<BufReader<R>> {
    let mut reader = BufReader::new(stdout).take(GREETING_BYTES_MAX);
    let mut greeting = Vec::new();
    while reader.read_until(b'\n', &mut greeting).await? > 0 {
        if greeting.trim_ascii_end().ends_with(MARKER.as_bytes()) {
            return Ok(reader.into_inner());
        }
    }
    let last = String::from_utf8_lossy(&greeting[greeting.len().saturating_sub(200)..]);
    Err(io::Error::other(format!(
        "the connection or the login shell ended before the command began. {}",
        last.trim()
    )))
}
