//! Parses a CIB for a simulation, which accepts a larger one than a cluster does.

use cib_model::document::ParseLimits;
use cib_model::{Document, ParseError};

use crate::input::LARGEST;
use crate::limits;

const LIMITS: ParseLimits =
    ParseLimits { bytes: LARGEST, depth: 1000, nodes: 8_000_000, attributes_per_element: 4096 };

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Xml(#[from] ParseError),
    #[error(transparent)]
    Limit(#[from] limits::Exceeded),
}

impl Error {
    pub fn is_limit(&self) -> bool {
        use cib_model::document::ParseErrorKind::{
            TooDeep, TooLarge, TooManyAttributes, TooManyNodes,
        };
        match self {
            Error::Xml(error) => matches!(
                error.kind,
                TooDeep(_) | TooLarge(_) | TooManyAttributes(_) | TooManyNodes(_)
            ),
            Error::Limit(_) => true,
        }
    }
}

pub fn parse(bytes: Vec<u8>) -> Result<Document, Error> {
    let cib = Document::from_bytes_within(bytes, &LIMITS)?;
    limits::check(&cib)?;
    Ok(cib)
}
