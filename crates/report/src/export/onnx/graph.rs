//! Builds an ONNX graph node by node.

use super::proto::{self, Attribute, Dimension, Node, Shape, Tensor, TensorType, Type, ValueInfo};
use std::collections::{BTreeMap, BTreeSet};

/// The domain of `LabelEncoder`.
pub(super) const ML: &str = "ai.onnx.ml";
/// The domain of ONNX Runtime's own operators, which only free text needs.
pub(super) const RUNTIME: &str = "com.microsoft";

/// A tensor of the graph.
#[derive(Clone, Copy)]
pub(super) struct Value(usize);

/// Element types, with ONNX's numbers.
#[derive(Clone, Copy)]
pub(super) enum Element {
    Float = 1,
    Byte = 2,
    Integer = 7,
    Text = 8,
    Double = 11,
}

/// The shape of an input or output: the names of its leading free dimensions, then the fixed ones.
pub(super) type Dimensions<'a> = (&'a [&'a str], &'a [usize]);

pub(super) fn int(name: &str, value: i64) -> Attribute {
    Attribute { name: name.to_owned(), i: Some(value), kind: 2, ..Attribute::default() }
}

pub(super) fn text(name: &str, value: &str) -> Attribute {
    Attribute { name: name.to_owned(), s: Some(value.to_owned()), kind: 3, ..Attribute::default() }
}

pub(super) fn ints(name: &str, values: &[usize]) -> Attribute {
    Attribute { name: name.to_owned(), ints: signed(values), kind: 7, ..Attribute::default() }
}

fn signed(values: &[usize]) -> Vec<i64> {
    values.iter().map(|value| *value as i64).collect()
}

#[derive(Default)]
pub(super) struct Graph {
    pub proto: proto::Graph,
    names: Vec<String>,
    taken: BTreeSet<String>,
}

impl Graph {
    /// Inputs have the names of users' columns, so any name may be taken already.
    fn name(&mut self, wanted: &str) -> (Value, String) {
        let mut name = wanted.to_owned();
        while name.is_empty() || !self.taken.insert(name.clone()) {
            name.push('_');
        }
        self.names.push(name.clone());
        (Value(self.names.len() - 1), name)
    }

    pub fn input(&mut self, name: &str, element: Element, shape: Dimensions<'_>, doc: &str) -> Value {
        let (value, name) = self.name(name);
        self.proto.input.push(ValueInfo { doc_string: doc.to_owned(), ..info(name, element, shape) });
        value
    }

    pub fn output(&mut self, name: &str, value: Value, element: Element, shape: Dimensions<'_>) {
        let output = self.node(name, "Identity", &[value], Vec::new());
        self.proto.output.push(info(self.names[output.0].clone(), element, shape));
    }

    fn node(&mut self, name: &str, op: &str, inputs: &[Value], attribute: Vec<Attribute>) -> Value {
        let (value, name) = self.name(name);
        let input = inputs.iter().map(|input| self.names[input.0].clone()).collect();
        let domain = match op {
            "LabelEncoder" => ML,
            "Tokenizer" | "MurmurHash3" => RUNTIME,
            _ => "",
        }
        .to_owned();
        self.proto.node.push(Node { input, output: vec![name], op_type: op.to_owned(), attribute, domain });
        value
    }

    pub fn op_with(&mut self, op: &str, inputs: &[Value], attributes: Vec<Attribute>) -> Value {
        self.node(&format!("/{op}_{}", self.names.len()), op, inputs, attributes)
    }

    pub fn op(&mut self, op: &str, inputs: &[Value]) -> Value {
        self.op_with(op, inputs, Vec::new())
    }

    fn constant(&mut self, element: Element, shape: &[usize], data: Tensor) -> Value {
        let (value, name) = self.name(&format!("/constant_{}", self.names.len()));
        self.proto.initializer.push(Tensor { name, dims: signed(shape), data_type: element as i32, ..data });
        value
    }

    pub fn floats(&mut self, shape: &[usize], values: &[f32]) -> Value {
        self.constant(Element::Float, shape, Tensor { float_data: values.to_vec(), ..Tensor::default() })
    }

    pub fn doubles(&mut self, values: &[f64]) -> Value {
        self.constant(
            Element::Double,
            &[values.len()],
            Tensor { double_data: values.to_vec(), ..Tensor::default() },
        )
    }

    pub fn integers(&mut self, values: &[i64]) -> Value {
        self.constant(
            Element::Integer,
            &[values.len()],
            Tensor { int64_data: values.to_vec(), ..Tensor::default() },
        )
    }

    pub fn texts(&mut self, values: Vec<String>) -> Value {
        self.constant(Element::Text, &[values.len()], Tensor { string_data: values, ..Tensor::default() })
    }

    /// An operator whose second operand is a constant vector.
    pub fn with_floats(&mut self, op: &str, x: Value, values: &[f32]) -> Value {
        let constant = self.floats(&[values.len()], values);
        self.op(op, &[x, constant])
    }

    pub fn with_doubles(&mut self, op: &str, x: Value, values: &[f64]) -> Value {
        let constant = self.doubles(values);
        self.op(op, &[x, constant])
    }

    pub fn with_integers(&mut self, op: &str, x: Value, values: &[i64]) -> Value {
        let constant = self.integers(values);
        self.op(op, &[x, constant])
    }

    /// Some columns of a matrix.
    pub fn columns(&mut self, x: Value, columns: std::ops::Range<usize>) -> Value {
        let [start, end, axis] = [columns.start, columns.end, 1].map(|value| self.integers(&[value as i64]));
        self.op("Slice", &[x, start, end, axis])
    }

    pub fn cast(&mut self, x: Value, to: Element) -> Value {
        self.op_with("Cast", &[x], vec![int("to", to as i64)])
    }

    pub fn transpose(&mut self, x: Value, order: &[usize]) -> Value {
        self.op_with("Transpose", &[x], vec![ints("perm", order)])
    }

    /// Reshapes to any number of rows of this shape.
    pub fn rows(&mut self, x: Value, shape: &[usize]) -> Value {
        self.with_integers("Reshape", x, &[vec![-1], signed(shape)].concat())
    }

    /// Reshapes time-major rows to `[steps, batch, width]`. The graph's first input gives the batch size.
    pub fn steps(&mut self, x: Value, width: usize) -> Value {
        let batch = self.op_with("Shape", &[Value(0)], vec![int("end", 1)]);
        let sides = [self.integers(&[-1]), batch, self.integers(&[width as i64])];
        let shape = self.op_with("Concat", &sides, vec![int("axis", 0)]);
        self.op("Reshape", &[x, shape])
    }

    /// Maps texts to numbers.
    pub fn look_up(&mut self, x: Value, numbers: BTreeMap<String, usize>, default: usize) -> Value {
        let (strings, values): (Vec<String>, Vec<usize>) = numbers.into_iter().unzip();
        let keys = Attribute { name: "keys_strings".to_owned(), strings, kind: 8, ..Attribute::default() };
        self.op_with(
            "LabelEncoder",
            &[x],
            vec![keys, ints("values_int64s", &values), int("default_int64", default as i64)],
        )
    }
}

fn info(name: String, element: Element, (free, fixed): Dimensions<'_>) -> ValueInfo {
    let free = free.iter().map(|name| Dimension { dim_value: None, dim_param: Some((*name).to_owned()) });
    let fixed = fixed.iter().map(|size| Dimension { dim_value: Some(*size as i64), dim_param: None });
    let tensor =
        TensorType { elem_type: element as i32, shape: Some(Shape { dim: free.chain(fixed).collect() }) };
    ValueInfo { name, kind: Some(Type { tensor_type: Some(tensor) }), doc_string: String::new() }
}
