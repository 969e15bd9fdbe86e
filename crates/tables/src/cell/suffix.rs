//! The unit that a logger writes after each number, as in `21.7*C`.

use super::Cell;
use super::number::{self, Decimal};

const UNITS: &str = "c f k degc degf deg % %rh rh pa hpa kpa mbar mb bar psi inhg mmhg v mv a ma w mw kw wh kwh va hz khz mhz ghz \
    lx lux ppm ppb db dba dbm rpm mm cm m km in m/s km/h mph g kg l ml l/min m3 m³ ug/m3 µg/m³ μg/m³ w/m2 w/m² ohm ohms ms s kb gb";

/// That of one column. A cell with another unit than the first stays text, since 1.2 kW are not 1.2 W.
#[derive(Debug, Default)]
pub(crate) struct Suffix(Option<String>);

impl Suffix {
    #[inline]
    pub fn strip<'a>(&mut self, cell: Cell<'a>) -> Cell<'a> {
        let Cell::Text(text) = cell else { return cell };
        // No unit ends in a digit without a letter before it.
        if matches!(text.as_bytes(), [.., b'.' | b'0'..=b'9', b'0'..=b'9']) {
            return cell;
        }
        let Some(at @ 1..) = text.bytes().position(|byte| !matches!(byte, b'+'..=b'.' | b'0'..=b'9')) else {
            return cell;
        };
        let (digits, unit) = (&text[..at], text[at..].trim_start());
        if self.0.is_none() && is_unit(unit) && number::parse(digits, Decimal::Point).is_some() {
            self.0 = Some(unit.to_owned());
        }
        if self.0.as_deref() == Some(unit) { Cell::Text(digits) } else { cell }
    }
}

fn is_unit(text: &str) -> bool {
    let bare = text.trim_start_matches(['*', '°', 'º', '\'', '℃', '℉', ' ']);
    bare.is_empty() || UNITS.split(' ').any(|unit| unit.eq_ignore_ascii_case(bare))
}
