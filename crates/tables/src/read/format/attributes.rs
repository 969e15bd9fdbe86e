//! The attributes that Home Assistant writes beside the state of a thermostat, as series of their own.

use crate::cell::{Cell, Record};
use crate::error::{Result, TableError, listed, quoted};
use crate::read::file::TableFile;
use std::collections::BTreeSet;

/// The attributes follow these columns.
pub(crate) const HISTORY: [&str; 3] = ["entity_id", "state", "last_changed"];

pub(crate) fn is_history(names: &[String]) -> bool {
    names.iter().take(HISTORY.len()).eq(HISTORY)
}

#[derive(Debug)]
pub(super) struct Attribute {
    /// That of its column, after `ENTITY.` if several entities have it.
    pub name: String,
    pub column: usize,
    entity: Option<String>,
}

impl Attribute {
    pub fn named(file: &TableFile, name: &str) -> Option<Self> {
        let (entity, own) =
            name.rsplit_once('.').map_or((None, name), |(entity, own)| (Some(entity.to_owned()), own));
        // The name of an entity has a dot too.
        let is_entity = entity.as_ref().is_some_and(|entity| !entity.contains('.'));
        let column = file
            .columns
            .find(own)
            .filter(|at| *at >= HISTORY.len() && is_history(&file.header.names) && !is_entity)?;
        Some(Self { name: name.to_owned(), column, entity })
    }

    pub fn cell<'a>(&self, record: &'a Record) -> Cell<'a> {
        let is_own = self.entity.as_ref().is_none_or(|entity| record.cell(0) == Cell::Text(entity));
        if is_own { record.cell(self.column) } else { Cell::Empty }
    }

    /// Refuses a name that would merge the readings of several entities.
    pub fn check(&self, file: &TableFile) -> Result<()> {
        let mut names = BTreeSet::new();
        file.lines(&mut |record| {
            names.extend(
                (self.cell(record) != Cell::Empty).then(|| format!("{}.{}", record.cell(0), self.name)),
            );
            Ok(true)
        })?;
        if names.len() == 1 {
            return Ok(());
        }
        let message = format!("has {} entities with the attribute {}", names.len(), quoted(&self.name));
        Err(TableError::file(&file.path, message, "name one as ENTITY.ATTRIBUTE")
            .quoting(listed(&Vec::from_iter(names), 10)))
    }
}
