//! Jinja in variables. As in Ansible, a variable is evaluated only when it is used.

use super::resolve::Variables;
use minijinja::value::{Object, Serde};
use minijinja::{Environment, Error, ErrorKind, State, UndefinedBehavior, Value};
use serde_json::Value as Json;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

/// Bounds on variables that refer to each other: the length of a chain, and all references of one value.
const DEPTH_MAX: usize = 12;
const REFERENCES_MAX: usize = 10_000;

static JINJA: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut jinja = Environment::new();
    jinja.set_undefined_behavior(UndefinedBehavior::Strict);
    jinja.add_function("lookup", lookup);
    jinja.add_filter("bool", |value: Value| boolean(&value.to_string()).unwrap_or(false));
    jinja.add_filter("ternary", |test: Value, yes: Value, no: Value| if test.is_true() { yes } else { no });
    jinja.add_filter("expanduser", |path: String| super::config::expand_home(&path).display().to_string());
    jinja.set_unknown_method_callback(python_method);
    jinja
});

/// A variable's value for one host, as text.
pub(super) fn render(variables: &Arc<Variables>, host: usize, value: &Json) -> Result<String, Error> {
    let scope = Scope { variables: Arc::clone(variables), host, depth: 0, references: Arc::default() };
    let value = scope.evaluate(value)?;
    Ok(if value.is_none() { String::new() } else { value.to_string() })
}

/// The spellings that Ansible accepts for a switch.
pub(super) fn boolean(text: &str) -> Option<bool> {
    match text.trim().to_lowercase().as_str() {
        "y" | "yes" | "on" | "1" | "true" | "t" => Some(true),
        "n" | "no" | "off" | "0" | "false" | "f" => Some(false),
        _ => None,
    }
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidOperation, message.into())
}

fn lookup(plugin: String, name: String) -> Result<String, Error> {
    match plugin.trim_start_matches("ansible.builtin.") {
        "env" => Ok(std::env::var(name).unwrap_or_default()),
        other => Err(invalid(format!("the lookup `{other}` needs Ansible"))),
    }
}

/// The methods of Python's strings and lists that inventories commonly use.
fn python_method(state: &mut State, value: &Value, name: &str, args: &[Value]) -> Result<Value, Error> {
    let all = [std::slice::from_ref(value), args].concat();
    match (name, value.as_str(), args) {
        ("split" | "replace" | "lower" | "upper", Some(_), _) => state.apply_filter(name, &all),
        ("strip", Some(_), _) => state.apply_filter("trim", &all),
        ("startswith", Some(text), [part]) if part.as_str().is_some() => {
            Ok(text.starts_with(&part.to_string()).into())
        }
        ("endswith", Some(text), [part]) if part.as_str().is_some() => {
            Ok(text.ends_with(&part.to_string()).into())
        }
        ("index", None, [wanted]) => {
            let position = value.try_iter()?.position(|item| item == *wanted);
            position.map(Value::from).ok_or_else(|| invalid(format!("`{wanted}` is not in the list")))
        }
        _ => Err(ErrorKind::UnknownMethod.into()),
    }
}

/// The variables of one host.
#[derive(Clone, Debug)]
struct Scope {
    variables: Arc<Variables>,
    host: usize,
    depth: usize,
    references: Arc<AtomicUsize>,
}

impl Scope {
    fn evaluate(&self, value: &Json) -> Result<Value, Error> {
        // An error in an item matters only if that item is used.
        let item = |item: &Json| self.evaluate(item).unwrap_or_else(Value::from);
        let is_vault = value.as_str().is_some_and(|text| text.trim_start().starts_with("$ANSIBLE_VAULT"));
        if is_vault || value.get("__ansible_vault").is_some() {
            return Err(invalid("the value is encrypted with Ansible Vault"));
        }
        match value {
            Json::String(text) if text.contains("{{") || text.contains("{%") => self.expand(text),
            Json::Array(items) => Ok(items.iter().map(item).collect()),
            Json::Object(map) => Ok(match map.get("__ansible_unsafe") {
                Some(verbatim) => Serde(verbatim).into(),
                None => Value::from_pairs(map.iter().map(|(key, value)| (key.clone(), item(value)))),
            }),
            plain => Ok(Serde(plain).into()),
        }
    }

    fn expand(&self, text: &str) -> Result<Value, Error> {
        if self.depth > DEPTH_MAX || self.references.fetch_add(1, Ordering::Relaxed) > REFERENCES_MAX {
            return Err(invalid("variables refer to each other in a loop, or too often"));
        }
        let inner = Value::from_object(Self { depth: self.depth + 1, ..self.clone() });
        // A lone expression keeps its type, so that other templates can compute with it.
        let lone = text.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
        let lone = lone.filter(|source| !source.contains("}}") && !source.starts_with(['-', '+']));
        match lone.and_then(|source| JINJA.compile_expression_owned(source.to_owned()).ok()) {
            Some(expression) => match expression.eval(inner)? {
                value if value.is_undefined() => Err(ErrorKind::UndefinedError.into()),
                value => Ok(value),
            },
            None => JINJA.render_str(text, inner).map(Value::from),
        }
    }

    /// The variables that Ansible itself defines.
    fn magic(&self, key: &str) -> Option<Value> {
        let Variables { names, groups, file, .. } = &*self.variables;
        let name = names[self.host].as_str();
        let listed = |hosts: &[usize]| hosts.iter().map(|host| names[*host].clone()).collect::<Value>();
        Some(match key {
            "inventory_hostname" | "ansible_host" => name.into(),
            "inventory_hostname_short" if name.parse::<std::net::IpAddr>().is_ok() => name.into(),
            "inventory_hostname_short" => name.split('.').next()?.into(),
            "inventory_dir" => {
                let path = std::path::absolute(file).ok()?;
                let folder: &Path = if path.is_dir() { &path } else { path.parent()? };
                folder.display().to_string().into()
            }
            "playbook_dir" => std::env::current_dir().ok()?.display().to_string().into(),
            "groups" => Value::from_pairs(groups.iter().map(|(group, hosts)| (group.clone(), listed(hosts)))),
            "group_names" => {
                let own =
                    groups.iter().filter(|(group, hosts)| *group != "all" && hosts.contains(&self.host));
                own.map(|(group, _)| group.clone()).collect()
            }
            "hostvars" => Value::from_object(HostVars(self.clone())),
            _ => return None,
        })
    }
}

impl Object for Scope {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let key = key.as_str()?;
        let Some(var) = self.variables.get(self.host, key) else { return self.magic(key) };
        match self.evaluate(&var.value) {
            // Left to the `default` filter.
            Err(error) if error.kind() == ErrorKind::UndefinedError => None,
            evaluated => Some(evaluated.unwrap_or_else(Value::from)),
        }
    }
}

#[derive(Debug)]
struct HostVars(Scope);

impl Object for HostVars {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let host = self.0.variables.names.iter().position(|name| Some(name.as_str()) == key.as_str())?;
        Some(Value::from_object(Scope { host, ..self.0.clone() }))
    }
}
