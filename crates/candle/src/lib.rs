//! [`candle`] takes models written in candle. [`mod@reference`] is an independent second engine to check gradients against.

pub mod candle;
pub mod reference;
