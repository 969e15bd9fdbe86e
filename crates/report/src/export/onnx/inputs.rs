//! The inputs of the graph and their preprocessing. It mirrors `Signature::encode`, apart from parsing files.

use super::graph::{Element, Graph, Value, int, text};
use hcddl_learn::data::Scale;
use hcddl_learn::data::raw::{Preprocessing, Signature};
use hcddl_learn::data::table::{Encoding, FALSE_WORDS, Feature, Kind, TRUE_WORDS, TableSchema};
use hcddl_learn::model::{DataShape, Input};
use hcddl_tables::WORD_PATTERN;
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
    let mut loose = BTreeMap::<String, Option<usize>>::new();
    for (index, word) in words.iter().enumerate() {
        for spelling in others(word) {
            // A spelling of two words is neither.
            loose.entry(spelling).or_insert(Some(index)).take_if(|first| *first != index);
        }
    }
    loose
        .into_iter()
        .filter_map(|(spelling, index)| Some((spelling, index?)))
        .chain(words.iter().cloned().zip(0..))
        .collect()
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
            Kind::Categorical if feature.categories.is_empty() => (Element::Text, "free text"),
            Kind::Categorical => (Element::Text, "a category; empty if missing"),
        };
        match schema.windowing() {
            Some(how) => graph.input(
                &feature.name,
                element,
                (&["batch"], &[how.window]),
                "the latest reading at each step, oldest first",
            ),
            None => graph.input(&feature.name, element, (&["batch"], &[]), doc),
        }
    };
    // All of them first, so that they get the columns' names.
    let inputs: Vec<Value> = schema.features.iter().map(declare).collect();
    let (missing, mut parts) = (schema.missing_words(), Vec::new());
    for (feature, input) in schema.features.iter().zip(inputs) {
        let x = graph.rows(input, &[1]);
        let own = schema.encoding(feature);
        let values = match feature.kind {
            Kind::Categorical if own.words > 0 => vec![words(graph, input, own.words)],
            Kind::Categorical => category(graph, x, feature, own, &missing),
            Kind::Numeric | Kind::Date => number(graph, x, feature, own, &missing),
            Kind::Boolean => {
                let x = boolean(graph, x, &missing);
                number(graph, x, feature, own, &[])
            }
        };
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

fn category(
    graph: &mut Graph,
    x: Value,
    feature: &Feature,
    own: &Encoding,
    missing: &[String],
) -> Vec<Value> {
    let (index, count) = (index(graph, x, &feature.categories, missing), feature.categories.len() as i64);
    let value = if own.embedded {
        let numbers = graph.integers(&(1..=count).chain([0, 0]).collect::<Vec<_>>());
        graph.op("Gather", &[numbers, index])
    } else {
        graph.with_integers("Equal", index, &(0..count).collect::<Vec<_>>())
    };
    [value]
        .into_iter()
        .chain(feature.indicator.then(|| graph.with_integers("Equal", index, &[count])))
        .collect()
}

fn words(graph: &mut Graph, x: Value, inputs: usize) -> Value {
    // Every host has the locale `C`, which changes the case of ASCII letters only.
    let lower = vec![text("case_change_action", "LOWER"), text("locale", "C"), int("is_case_sensitive", 1)];
    let x = graph.op_with("StringNormalizer", &[x], lower);
    // The marks at both ends keep a batch of empty texts from having no shape.
    let split =
        vec![int("mark", 1), int("mincharnum", 1), text("pad_value", "#"), text("tokenexp", WORD_PATTERN)];
    let tokens = graph.op_with("Tokenizer", &[x], split);
    let is_word = graph.look_up(
        tokens,
        ["#", "\u{2}", "\u{3}", ""].into_iter().map(|mark| (mark.to_owned(), 0)).collect(),
        1,
    );
    let hashes = graph.op_with("MurmurHash3", &[tokens], vec![int("positive", 1), int("seed", 0)]);
    let hashes = graph.cast(hashes, Element::Integer);
    let sides = [graph.op_with("Shape", &[x], vec![int("end", 1)]), graph.integers(&[inputs as i64])];
    let shape = graph.op_with("Concat", &sides, vec![int("axis", 0)]);
    let operands = [
        graph.op("ConstantOfShape", &[shape]),
        graph.with_integers("Mod", hashes, &[inputs as i64]),
        graph.cast(is_word, Element::Float),
    ];
    let counts = graph.op_with("ScatterElements", &operands, vec![int("axis", 1), text("reduction", "add")]);
    graph.with_floats("Min", counts, &[1.0])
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

/// The inputs of any other column. In f64, because a mean may dwarf its deviation.
fn number(graph: &mut Graph, x: Value, feature: &Feature, own: &Encoding, missing: &[String]) -> Vec<Value> {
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
    let mut score = graph.with_doubles("Div", centred, &[feature.std]);
    if own.trend == Some(false) {
        score = graph.with_doubles("Mul", score, &[0.0]);
    }
    if let Some(clip) = own.clip {
        let square = graph.op("Mul", &[score, score]);
        let relative = graph.with_doubles("Div", square, &[clip * clip]);
        let sum = graph.with_doubles("Add", relative, &[1.0]);
        let divisor = graph.op("Sqrt", &[sum]);
        score = graph.op("Div", &[score, divisor]);
    }
    let mut values = vec![score];
    for period in &feature.periods {
        // The cosine is a shifted sine: runtimes lack `Cos` for f64.
        let angle = graph.with_doubles("Mul", x, &[std::f64::consts::TAU / period]);
        let angles = graph.with_doubles("Add", angle, &[0.0, std::f64::consts::FRAC_PI_2]);
        values.push(graph.op("Sin", &[angles]));
    }
    values.extend(feature.indicator.then_some(is_missing));
    if !own.bins.is_empty() {
        let [lows, widths, centres] =
            [0, 1, 2].map(|part| own.ramps().map(|ramp| ramp[part]).collect::<Vec<_>>());
        let steps: [(_, &[f64]); 6] = [
            ("Sub", &lows),
            ("Div", &widths),
            ("Max", &[0.0]),
            ("Min", &[1.0]),
            ("Sub", &centres),
            ("Mul", &[Encoding::BIN_SCALE]),
        ];
        values.push(steps.into_iter().fold(x, |x, (op, constant)| graph.with_doubles(op, x, constant)));
    }
    values
}
