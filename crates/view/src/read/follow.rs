//! Reads only the new lines of a growing file.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;

const LINE_BYTES_MAX: u64 = 64 << 20;

#[derive(Default)]
pub struct Follower {
    /// Where the next line begins.
    pub offset: u64,
    /// The number of lines read.
    pub lines: usize,
    last: Vec<u8>,
}

impl Follower {
    /// Whether the last line is still in its place. A resume or a new column rewrites a file.
    pub fn continues(&self, file: &File) -> bool {
        let mut found = vec![0; self.last.len()];
        file.read_exact_at(&mut found, self.offset - self.last.len() as u64).is_ok() && found == self.last
    }

    pub fn reader(&self, mut file: File) -> io::Result<BufReader<File>> {
        file.seek(SeekFrom::Start(self.offset))?;
        Ok(BufReader::new(file))
    }

    /// The next line, if its writer has completed it.
    pub fn next_line(&mut self, reader: &mut BufReader<File>) -> io::Result<Option<String>> {
        let mut line = Vec::new();
        reader.take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
        if !line.ends_with(b"\n") {
            return Ok(None);
        }
        self.offset += line.len() as u64;
        self.lines += 1;
        self.last = line;
        Ok(Some(String::from_utf8_lossy(&self.last).trim_start_matches('\u{feff}').trim_end().to_owned()))
    }
}

/// The complete line that begins at an offset.
pub fn line_at(file: File, offset: u64) -> io::Result<Option<String>> {
    let mut follower = Follower { offset, ..Follower::default() };
    let mut reader = follower.reader(file)?;
    follower.next_line(&mut reader)
}
