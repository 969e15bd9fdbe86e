//! The inputs of the graph and their preprocessing. It mirrors `Signature::encode`, apart from parsing files.

use super::graph::{Element, Graph, Value, int};
use hcddl_learn::data::Scale;
use hcddl_learn::data::raw::{Preprocessing, Signature};
use hcddl_learn::data::table::{FALSE_WORDS, Feature, Kind, TRUE_WORDS, TableSchema};
use hcddl_learn::model::{DataShape, Input};
use std::collections::BTreeMap;

/// Adds the inputs and returns what the first layer reads.
pub(super) fn add(graph: &mut Graph, signature: &Signature) -> Value {
    let shape = signature.shape;
    let free: &[&str] = if shape.sequence { &["batch", "steps"] } else { &["batch"] };
    let sides = match shape.input {
        Input::Values { channels: 1, height: 1, width } => vec![width],
        Input::Values { channels, height, width } => vec![channels, height, width],
        Input::Token { .. } => Vec::new(),
    };
    let x = match &signature.preprocessing {
        Preprocessing::Table(schema) => return table(graph, schema),
        Preprocessing::Pixels(how) => {
            let x = pixels(graph, free, &sides);
            let x = time_major(graph, x, shape);
            return normalise(graph, x, &how.scale);
        }
        Preprocessing::Values => {
            graph.input("values", Element::Float, (free, &sides), "numbers as in training")
        }
        text => {
            let tokens = &signature.names.tokens;
            let (numbers, doc) = match text {
                Preprocessing::Words => (spellings(tokens, cases), "lower-case words"),
                _ => (tokens.iter().cloned().zip(0..).collect(), "single characters"),
            };
            let x = graph.input("tokens", Element::Text, (free, &[]), doc);
            graph.look_up(x, numbers, signature.unknown_token() as usize)
        }
    };
    time_major(graph, x, shape)
}

fn time_major(graph: &mut Graph, mut x: Value, shape: DataShape) -> Value {
    if shape.sequence {
        // A 0 keeps the dimension.
        x = graph.with_integers("Reshape", x, &[0, 0, -1]);
        x = graph.transpose(x, &[1, 0, 2]);
    }
    graph.rows(x, &[shape.row_len()])
}

/// Images come with their channels last, as image libraries decode them.
fn pixels(graph: &mut Graph, free: &[&str], sides: &[usize]) -> Value {
    let x = if let ([_], &[channels, height, width]) = (free, sides) {
        let x = graph.input(
            "pixels",
            Element::Byte,
            (free, &[height, width, channels]),
            "unscaled, channels last",
        );
        graph.transpose(x, &[0, 3, 1, 2])
    } else {
        graph.input("pixels", Element::Byte, (free, sides), "unscaled")
    };
    graph.cast(x, Element::Float)
}

fn normalise(graph: &mut Graph, x: Value, scale: &Scale) -> Value {
    let (divisor, mean, deviation) = match scale {
        Scale::Same { divisor, mean, deviation } => (*divisor, vec![*mean], vec![*deviation]),
        Scale::Each { divisor, mean, deviation } => (*divisor, mean.to_vec(), deviation.to_vec()),
    };
    let x = graph.with_floats("Div", x, &[divisor]);
    let x = graph.with_floats("Sub", x, &mean);
    graph.with_floats("Div", x, &deviation)
}

/// The index of each word, also in its other spellings. ONNX's own case folding needs a locale that many hosts lack.
fn spellings(words: &[String], others: fn(&str) -> Vec<String>) -> BTreeMap<String, usize> {
    let mut numbers: BTreeMap<String, usize> = words.iter().cloned().zip(0..).collect();
    for (index, word) in words.iter().enumerate() {
        for spelling in others(word) {
            numbers.entry(spelling).or_insert(index);
        }
    }
    numbers
}

fn cases(word: &str) -> Vec<String> {
    let capitalise = |word: &str| -> String {
        word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1)).collect()
    };
    let lower = word.to_lowercase();
    let title = lower.split_inclusive([' ', '_', '-']).map(capitalise).collect();
    vec![word.to_owned(), word.to_uppercase(), capitalise(&lower), title, lower]
}

/// The usual forms of a cell that the table reader takes for this category, such as `007` and `7.0` for `7`.
fn notations(category: &str) -> Vec<String> {
    if let Some(value) = category.parse::<f64>().ok().filter(|value| value.abs() < 1e15) {
        let padded = (1..=12).map(|width| format!("{value:0width$}"));
        let decimals = (1..=6).map(|digits| format!("{value:.digits$}"));
        return padded.chain(decimals).filter(|text| text.parse() == Ok(value)).collect();
    }
    let bare = category.trim_end_matches('.');
    let forms = [bare.to_owned(), format!("{bare}."), bare.replace('_', " "), bare.replace(' ', "_")];
    forms.iter().flat_map(|form| cases(form)).collect()
}

fn table(graph: &mut Graph, schema: &TableSchema) -> Value {
    let declare = |feature: &Feature| {
        let (element, doc) = match feature.kind {
            Kind::Numeric => (Element::Double, "a number; NaN if missing"),
            Kind::Date => (Element::Double, "days since 1970-01-01; NaN if missing"),
            Kind::Boolean => (Element::Text, "true, yes, 1, false, no or 0; empty if missing"),
            Kind::Categorical => (Element::Text, "a category; empty if missing"),
        };
        graph.input(&feature.name, element, (&["batch"], &[]), doc)
    };
    // All of them first, so that they get the columns' names.
    let inputs: Vec<Value> = schema.features.iter().map(declare).collect();
    let (missing, mut parts) = (schema.missing_words(), Vec::new());
    for (feature, input) in schema.features.iter().zip(inputs) {
        let x = graph.rows(input, &[1]);
        let (mut values, is_missing) = match feature.kind {
            Kind::Categorical => one_hot(graph, x, &feature.categories, &missing),
            Kind::Numeric | Kind::Date => number(graph, x, feature, &missing),
            Kind::Boolean => {
                let x = boolean(graph, x, &missing);
                number(graph, x, feature, &[])
            }
        };
        values.extend(feature.indicator.then_some(is_missing));
        parts.extend(values.into_iter().map(|value| graph.cast(value, Element::Float)));
    }
    graph.op_with("Concat", &parts, vec![int("axis", 1)])
}

/// Each cell's index among `n` words; `n` if it is missing, and `n + 1` if it is unknown.
fn index(graph: &mut Graph, x: Value, words: &[String], missing: &[String]) -> Value {
    let mut numbers = spellings(words, notations);
    numbers
        .extend(missing.iter().filter(|word| !words.contains(word)).map(|word| (word.clone(), words.len())));
    // pandas turns -9 into -9.0 in a column with gaps.
    for marker in missing.iter().filter(|word| word.parse::<i64>().is_ok()) {
        numbers.entry(format!("{marker}.0")).or_insert(words.len());
    }
    graph.look_up(x, numbers, words.len() + 1)
}

/// The inputs of a categorical column, and whether each cell is missing.
fn one_hot(graph: &mut Graph, x: Value, categories: &[String], missing: &[String]) -> (Vec<Value>, Value) {
    let (index, count) = (index(graph, x, categories, missing), categories.len() as i64);
    let hot = graph.with_integers("Equal", index, &(0..count).collect::<Vec<_>>());
    (vec![hot], graph.with_integers("Equal", index, &[count]))
}

/// 1, 0 or NaN.
fn boolean(graph: &mut Graph, x: Value, missing: &[String]) -> Value {
    let ones = TRUE_WORDS.iter().chain(&["1"]).map(|word| ((*word).to_owned(), 1.0));
    let zeros = FALSE_WORDS.iter().chain(&["0"]).map(|word| ((*word).to_owned(), 0.0));
    let (words, mut values): (Vec<String>, Vec<f64>) =
        ones.chain(zeros).filter(|(word, _)| !missing.contains(word)).unzip();
    values.extend([f64::NAN; 2]);
    let operands = [graph.doubles(&values), index(graph, x, &words, missing)];
    graph.op("Gather", &operands)
}

/// The inputs of any other column, and whether each cell is missing. In f64, because a mean may dwarf its deviation.
fn number(graph: &mut Graph, x: Value, feature: &Feature, missing: &[String]) -> (Vec<Value>, Value) {
    let magnitude = graph.op("Abs", &[x]);
    let is_finite = graph.with_doubles("Less", magnitude, &[f64::INFINITY]);
    let mut is_missing = graph.op("Not", &[is_finite]);
    let markers = missing.iter().filter_map(|word| word.parse::<f64>().ok());
    for marker in markers.filter(|marker| marker.is_finite() && feature.kind == Kind::Numeric) {
        let is_marker = graph.with_doubles("Equal", x, &[marker]);
        is_missing = graph.op("Or", &[is_missing, is_marker]);
    }
    let fill = graph.doubles(&[feature.fill.unwrap_or(feature.mean)]);
    let x = graph.op("Where", &[is_missing, fill, x]);
    let centred = graph.with_doubles("Sub", x, &[feature.mean]);
    let mut values = vec![graph.with_doubles("Div", centred, &[feature.std])];
    for period in &feature.periods {
        // The cosine is a shifted sine: runtimes lack `Cos` for f64.
        let angle = graph.with_doubles("Mul", x, &[std::f64::consts::TAU / period]);
        let angles = graph.with_doubles("Add", angle, &[0.0, std::f64::consts::FRAC_PI_2]);
        values.push(graph.op("Sin", &[angles]));
    }
    (values, is_missing)
}
