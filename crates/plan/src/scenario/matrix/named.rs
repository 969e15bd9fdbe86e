//! Tables whose rows and columns name different sites. Cloud providers measure some regions in one direction only.

use super::layout::is_blank;
use super::{Matrix, Of, Reader, Told, unique};
use crate::scenario::table::{Lines, Problem};

/// `None` for any other table.
pub(super) fn read(lines: &Lines<'_>, told: &Told<'_>) -> Result<Option<Matrix>, Problem> {
    let Some((corner, columns)) = lines.heading.as_deref().and_then(<[_]>::split_first) else {
        return Ok(None);
    };
    let rows: Vec<_> = lines.rows().collect();
    let mut names: Vec<String> = rows.iter().map(|(_, fields)| fields[0].to_owned()).collect();
    let common = names.iter().filter(|name| columns.contains(&name.as_str())).count();
    let is_square = common == rows.len() && common == columns.len();
    if is_square
        || 2 * common <= rows.len()
        || rows.iter().any(|(_, fields)| fields.len() != columns.len() + 1)
    {
        return Ok(None);
    }
    let columns: Vec<String> = columns.iter().map(|name| (*name).to_owned()).collect();
    unique(&names).and(unique(&columns)).map_err(|problem| (lines.heading_line, problem))?;
    let mut sites = Vec::new();
    for column in columns {
        let known = names.iter().position(|name| *name == column);
        sites.push(known.unwrap_or(names.len()));
        names.extend(known.is_none().then_some(column));
    }
    let reader = Reader::new(lines.heading_line, corner, "", None, told)?;
    let mut values = vec![vec![None; names.len()]; names.len()];
    for (from, (line, fields)) in rows.iter().enumerate() {
        for (index, (field, to)) in fields[1..].iter().zip(&sites).enumerate() {
            if !is_blank(field) && (from != *to || told.of == Of::Latency) {
                values[from][*to] = Some(reader.value(*line, index + 2, field)?);
            }
        }
    }
    Ok(Some(Matrix { names, rows: values }.mirrored()))
}
