//! Reads input files, which may be compressed, up to a limit.

use std::io::Read;
use std::path::{Path, PathBuf};

/// An I/O error with its file.
#[derive(Debug, thiserror::Error)]
#[error("{}: {error}", path.display())]
pub struct FileError {
    pub path: PathBuf,
    pub error: std::io::Error,
}

impl FileError {
    /// For `map_err`.
    pub fn at(path: &Path) -> impl Fn(std::io::Error) -> FileError + Copy {
        move |error| FileError { path: path.to_owned(), error }
    }
}

/// The message of an I/O error, without the OS error number.
pub fn cause(error: &std::io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or(&text).to_owned()
}

/// Most bytes that are read of a file, decompressed: enough for 64 nodes with 6400 resources and all their history.
pub const LARGEST: usize = 256 << 20;

/// Reads a file, decompressing `bzip2` if needed; `-` is standard input.
///
/// # Errors
/// On an I/O error, or when the content exceeds [`LARGEST`].
pub fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let bytes = if path == Path::new("-") {
        bounded(std::io::stdin().lock(), 0)?
    } else {
        let file = std::fs::File::open(path)?;
        let length = file.metadata().map_or(0, |about| about.len());
        bounded(file, usize::try_from(length).unwrap_or(LARGEST))?
    };
    decompressed(bytes)
}

/// The content of a file that may be compressed with bzip2.
pub fn decompressed(bytes: Vec<u8>) -> std::io::Result<Vec<u8>> {
    if bytes.starts_with(b"BZh") {
        return bounded(bzip2::read::MultiBzDecoder::new(&bytes[..]), bytes.len());
    }
    Ok(bytes)
}

/// `length` is an estimate.
fn bounded(from: impl Read, length: usize) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length.min(LARGEST) + 1);
    from.take(LARGEST as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > LARGEST {
        let text = format!("the input is larger than {} MiB", LARGEST >> 20);
        return Err(std::io::Error::new(std::io::ErrorKind::FileTooLarge, text));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_compressed_file_is_read_whatever_its_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pe-input-7");
        let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
        encoder.write_all(b"<cib/>").unwrap();
        let compressed = encoder.finish().unwrap();
        std::fs::write(&path, &compressed).unwrap();
        assert_eq!(read(&path).unwrap(), b"<cib/>");
        // Parallel compressors write several streams, one after the other.
        std::fs::write(&path, [&compressed[..], &compressed].concat()).unwrap();
        assert_eq!(read(&path).unwrap(), b"<cib/><cib/>");
        std::fs::write(&path, &compressed[..compressed.len() - 4]).unwrap();
        assert!(read(&path).is_err());
    }
}
