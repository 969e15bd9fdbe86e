//! The built-in layers as ONNX operators. Between layers, values are `[rows, width]` and time-major, as in training.

use super::OnnxError;
use super::graph::{Element, Graph, Value, int, ints};
use hcddl_learn::kernels::norm::EPSILON;
use hcddl_learn::layer::{
    AbsoluteError, Activate, Activation, AlongWindow, AvgPool2d, BatchNorm, Categories, Chain, Conv1d,
    Conv2d, Dropout, Embedding, GlobalAvgPool, GroupNorm, Gru, Lasso, LastStep, Layer, LayerNorm, Linear,
    LogSoftmax, Lstm, MaxPool2d, PoolShape, Residual, Sine, Statistics, Whitening, WindowShape,
};
use std::any::Any;

pub(super) struct Layers<'a> {
    pub graph: &'a mut Graph,
    /// The weights of the layers that are still to come, in flat order.
    pub weights: &'a [f32],
}

impl<'a> Layers<'a> {
    pub fn add(&mut self, x: Value, layer: &dyn Layer) -> Result<Value, OnnxError> {
        let any: &dyn Any = layer;
        if let Some(chain) = any.downcast_ref::<Chain>() {
            return chain.layers().try_fold(x, |x, layer| self.add(x, layer));
        }
        if let Some(block) = any.downcast_ref::<Residual>() {
            let (body, shortcut) = block.parts();
            let terms = [self.add(x, body)?, shortcut.map_or(Ok(x), |shortcut| self.add(x, shortcut))?];
            let sum = self.graph.op("Add", &terms);
            return Ok(self.activate(sum, block.activation));
        }
        if let Some(lasso) = any.downcast_ref::<Lasso>() {
            return self.add(x, &lasso.linear);
        }
        if let Some(along) = any.downcast_ref::<AlongWindow>() {
            let x = self.channels_first(x, along.input);
            let x = self.graph.transpose(x, &[2, 0, 1]);
            let y = self.add(x, along.layer.as_ref())?;
            let y = self.graph.steps(y, along.layer.output_len());
            let y = self.graph.transpose(y, &[1, 2, 0]);
            return Ok(self.graph.rows(y, &[layer.output_len()]));
        }
        let y = self.with_weights(x, any).or_else(|| self.without_weights(x, any));
        Ok(self.graph.rows(y.ok_or(OnnxError::Layer(layer.kind()))?, &[layer.output_len()]))
    }

    fn with_weights(&mut self, x: Value, layer: &dyn Any) -> Option<Value> {
        let (y, activation) = if let Some(&Linear { inputs, outputs, activation }) = layer.downcast_ref() {
            let operands = [x, self.tensor(&[inputs, outputs]), self.tensor(&[outputs])];
            (self.graph.op("Gemm", &operands), activation)
        } else if let Some(conv) = layer.downcast_ref::<Conv2d>() {
            (self.convolution(x, conv), conv.activation)
        } else if let Some(conv) = layer.downcast_ref::<Conv1d>() {
            let mut operands = vec![self.channels_first(x, conv.input)];
            operands.extend(conv.tensors().iter().map(|tensor| self.tensor(&tensor.shape)));
            (
                self.graph.op_with(
                    "Conv",
                    &operands,
                    vec![ints("strides", &[conv.stride]), ints("pads", &[conv.padding; 2])],
                ),
                conv.activation,
            )
        } else if let Some(whitening) = layer.downcast_ref::<Whitening>() {
            (self.whitening(x, whitening), Activation::Identity)
        } else if let Some(norm) = layer.downcast_ref::<BatchNorm>() {
            (self.batch_norm(x, norm), norm.activation)
        } else if let Some(&GroupNorm { channels, pixels, groups, activation }) = layer.downcast_ref() {
            let grouped = self.graph.rows(x, &[channels / groups * pixels]);
            (self.normalise(grouped, &[1], [channels, pixels]), activation)
        } else if let Some(&LayerNorm { len }) = layer.downcast_ref() {
            (self.normalise(x, &[1], [len, 1]), Activation::Identity)
        } else if let Some(&Embedding { vocabulary, width, .. }) = layer.downcast_ref() {
            let operands = [self.tensor(&[vocabulary, width]), self.graph.cast(x, Element::Integer)];
            (self.graph.op("Gather", &operands), Activation::Identity)
        } else if let Some(categories) = layer.downcast_ref::<Categories>() {
            (self.categories(x, categories), Activation::Identity)
        } else if let Some(&Gru { inputs, hidden, layers, .. }) = layer.downcast_ref() {
            // Our gates are r, z, n; ONNX has z, r, n.
            (self.recurrent(x, "GRU", &[1, 0, 2], [inputs, hidden, layers]), Activation::Identity)
        } else {
            let &Lstm { inputs, hidden, layers, .. } = layer.downcast_ref()?;
            // Our gates are i, f, g, o; ONNX has i, o, f, g.
            (self.recurrent(x, "LSTM", &[0, 3, 1, 2], [inputs, hidden, layers]), Activation::Identity)
        };
        Some(self.activate(y, activation))
    }

    fn without_weights(&mut self, x: Value, layer: &dyn Any) -> Option<Value> {
        Some(if let Some(&Activate { activation, .. }) = layer.downcast_ref() {
            self.activate(x, activation)
        } else if let Some(MaxPool2d(shape)) = layer.downcast_ref() {
            self.pool(x, "MaxPool", shape)
        } else if let Some(AvgPool2d(shape)) = layer.downcast_ref() {
            self.pool(x, "AveragePool", shape)
        } else if let Some(&GlobalAvgPool { pixels, .. }) = layer.downcast_ref() {
            let channels = self.graph.rows(x, &[pixels]);
            self.mean(channels, &[1])
        } else if let Some(&Sine { scale, .. }) = layer.downcast_ref() {
            let angle = self.graph.with_floats("Mul", x, &[scale]);
            self.graph.op("Sin", &[angle])
        } else if let Some(&LastStep { len }) = layer.downcast_ref() {
            let steps = self.graph.steps(x, len);
            self.graph.with_integers("Gather", steps, &[-1])
        } else if layer.is::<LogSoftmax>() {
            self.graph.op("LogSoftmax", &[x])
        } else {
            (layer.is::<Dropout>() || layer.is::<AbsoluteError>()).then_some(x)?
        })
    }

    fn take(&mut self, len: usize) -> &'a [f32] {
        self.weights.split_off(..len).expect("the weights were loaded for these layers")
    }

    fn tensor(&mut self, shape: &[usize]) -> Value {
        let values = self.take(shape.iter().product());
        self.graph.floats(shape, values)
    }

    fn activate(&mut self, x: Value, activation: Activation) -> Value {
        match activation {
            Activation::Identity => x,
            Activation::Relu => self.graph.op("Relu", &[x]),
            Activation::Tanh => self.graph.op("Tanh", &[x]),
            Activation::Sigmoid => self.graph.op("Sigmoid", &[x]),
        }
    }

    fn categories(&mut self, x: Value, layer: &Categories) -> Value {
        let (mut parts, mut next) = (Vec::new(), 0);
        for &(at, count) in &layer.columns {
            let table = [&vec![0.0; layer.width], self.take(count * layer.width)].concat();
            let number = self.graph.columns(x, at..at + 1);
            let operands = [
                self.graph.floats(&[count + 1, layer.width], &table),
                self.graph.cast(number, Element::Integer),
            ];
            let rows = self.graph.op("Gather", &operands);
            parts.extend([self.graph.columns(x, next..at), self.graph.rows(rows, &[layer.width])]);
            next = at + 1;
        }
        parts.push(self.graph.columns(x, next..layer.inputs));
        self.graph.op_with("Concat", &parts, vec![int("axis", 1)])
    }

    fn channels_first(
        &mut self,
        x: Value,
        WindowShape { channels, steps, is_steps_first }: WindowShape,
    ) -> Value {
        let x = self.graph.rows(x, &if is_steps_first { [steps, channels] } else { [channels, steps] });
        if is_steps_first { self.graph.transpose(x, &[0, 2, 1]) } else { x }
    }

    fn whitening(&mut self, x: Value, layer: &Whitening) -> Value {
        let (len, params) = (layer.len, self.take(layer.tensors().iter().map(|tensor| tensor.len()).sum()));
        let (mut lower, mut diagonal) = (vec![0.0; len * len], vec![0.0; len]);
        layer.factors(params, &mut lower, &mut diagonal);
        let (centred, lower) =
            (self.graph.with_floats("Sub", x, &params[..len]), self.graph.floats(&[len, len], &lower));
        let mixed = self.graph.op("MatMul", &[centred, lower]);
        let scaled = self.graph.with_floats("Mul", mixed, &diagonal);
        let white = self.graph.op_with("Gemm", &[scaled, lower], vec![int("transB", 1)]);
        self.graph.op("Sub", &[x, white])
    }

    fn convolution(&mut self, x: Value, conv: &Conv2d) -> Value {
        let mut operands = vec![self.graph.rows(x, &[conv.channels, conv.height, conv.width])];
        operands.extend(conv.tensors().iter().map(|tensor| self.tensor(&tensor.shape)));
        let attributes = vec![
            ints("strides", &[conv.stride; 2]),
            ints("pads", &[conv.padding; 4]),
            int("group", conv.groups as i64),
        ];
        self.graph.op_with("Conv", &operands, attributes)
    }

    fn pool(&mut self, x: Value, op: &str, pool: &PoolShape) -> Value {
        let images = self.graph.rows(x, &[pool.channels, pool.height, pool.width]);
        let mut attributes = vec![
            ints("kernel_shape", &[pool.size; 2]),
            ints("strides", &[pool.stride; 2]),
            ints("pads", &[pool.padding; 4]),
        ];
        attributes.extend((op == "AveragePool").then(|| int("count_include_pad", 1)));
        self.graph.op_with(op, &[images], attributes)
    }

    fn batch_norm(&mut self, x: Value, norm: &BatchNorm) -> Value {
        let x = self.graph.rows(x, &[norm.channels, norm.pixels]);
        if norm.statistics == Statistics::Batch {
            return self.normalise(x, &[0, 2], [norm.channels, norm.pixels]);
        }
        // ONNX's default epsilon is ours.
        let [weight, bias, mean, variance] = [(); 4].map(|()| self.tensor(&[norm.channels]));
        self.graph.op("BatchNormalization", &[x, weight, bias, mean, variance])
    }

    fn mean(&mut self, x: Value, axes: &[usize]) -> Value {
        self.graph.op_with("ReduceMean", &[x], vec![ints("axes", axes)])
    }

    /// Standardises over these axes, then scales and shifts each channel.
    fn normalise(&mut self, x: Value, axes: &[usize], [channels, pixels]: [usize; 2]) -> Value {
        let mean = self.mean(x, axes);
        let centred = self.graph.op("Sub", &[x, mean]);
        let squares = self.graph.op("Mul", &[centred, centred]);
        let variance = self.mean(squares, axes);
        let variance = self.graph.with_floats("Add", variance, &[EPSILON]);
        let deviation = self.graph.op("Sqrt", &[variance]);
        let standard = self.graph.op("Div", &[centred, deviation]);
        let factors = [self.graph.rows(standard, &[channels, pixels]), self.tensor(&[channels, 1])];
        let terms = [self.graph.op("Mul", &factors), self.tensor(&[channels, 1])];
        self.graph.op("Add", &terms)
    }

    fn recurrent(
        &mut self,
        mut x: Value,
        op: &str,
        gates: &[usize],
        [inputs, hidden, layers]: [usize; 3],
    ) -> Value {
        let sums = gates.len() * hidden;
        for layer in 0..layers {
            let inputs = if layer == 0 { inputs } else { hidden };
            // Transposes `[rows, sums]` and reorders the gates.
            let [input, state, input_bias, state_bias] = [inputs, hidden, 1, 1].map(|rows| -> Vec<f32> {
                let matrix = self.take(rows * sums);
                let columns = gates.iter().flat_map(|gate| gate * hidden..(gate + 1) * hidden);
                columns.flat_map(|column| matrix[column..].iter().step_by(sums)).copied().collect()
            });
            let operands = [
                self.graph.steps(x, inputs),
                self.graph.floats(&[1, sums, inputs], &input),
                self.graph.floats(&[1, sums, hidden], &state),
                self.graph.floats(&[1, 2 * sums], &[input_bias, state_bias].concat()),
            ];
            let mut attributes = vec![int("hidden_size", hidden as i64)];
            attributes.extend((op == "GRU").then(|| int("linear_before_reset", 1)));
            x = self.graph.op_with(op, &operands, attributes);
        }
        x
    }
}
