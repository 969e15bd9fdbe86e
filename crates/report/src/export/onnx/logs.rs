//! The windows of a log and the outputs of its tasks. It mirrors `Windowing::inputs`; the caller resamples.

use super::graph::{Element, Graph, Value, int, ints};
use hcddl_learn::data::table::TableSchema;
use hcddl_learn::data::table::log::{DAY, Layout, Scale, Windowing};

pub(super) struct Log<'a> {
    schema: &'a TableSchema,
    how: &'a Windowing,
    /// What the first layer reads.
    pub inputs: Value,
    /// `[batch, 1, channels]`.
    last: Value,
    /// A row of [`Scale::std`] for each window, or one for all.
    std: Value,
}

fn mean(graph: &mut Graph, x: Value) -> Value {
    graph.op_with("ReduceMean", &[x], vec![ints("axes", &[1])])
}

fn concat(graph: &mut Graph, parts: &[Value], axis: i64) -> Value {
    graph.op_with("Concat", parts, vec![int("axis", axis)])
}

fn pick(graph: &mut Graph, x: Value, axis: i64, indexes: impl Iterator<Item = usize>) -> Value {
    let indexes = graph.integers(&indexes.map(|index| index as i64).collect::<Vec<_>>());
    graph.op_with("Gather", &[x, indexes], vec![int("axis", axis)])
}

/// The means and the deviations. An unknown site is out of range, so the runtime refuses it.
fn scales(graph: &mut Graph, how: &Windowing) -> [Value; 2] {
    let site = (how.scales.len() > 1).then(|| {
        let names = graph.input("site", Element::Text, (&["batch"], &[]), "the site whose scaling applies");
        graph.look_up(
            names,
            how.scales.iter().map(|scale| scale.site.clone()).zip(0..).collect(),
            how.scales.len(),
        )
    });
    let parts: [fn(&Scale) -> Vec<f32>; 2] = [|scale| scale.mean.clone(), |scale| scale.std.clone()];
    parts.map(|part| {
        let table = graph.floats(
            &[how.scales.len(), how.scales[0].std.len()],
            &how.scales.iter().flat_map(part).collect::<Vec<_>>(),
        );
        site.map_or(table, |site| graph.op("Gather", &[table, site]))
    })
}

fn cycles(graph: &mut Graph, how: &Windowing) -> Value {
    let name = if let [only] = how.time_columns() { only } else { "time" };
    let days = graph.input(
        name,
        Element::Double,
        (&["batch"], &[how.window]),
        "days since 1970-01-01; only the last counts",
    );
    let last = graph.columns(days, how.window - 1..how.window);
    let steps = graph.with_doubles("Mul", last, &[DAY as f64 / how.step_us as f64]);
    // A little more than a half, so that rounding in the days does not move a time between two steps to the earlier one.
    let steps = graph.with_doubles("Add", steps, &[0.500_001]);
    let tick = graph.op("Floor", &[steps]);
    let rates: Vec<f64> = how
        .periods_us
        .iter()
        .flat_map(|period| [std::f64::consts::TAU * how.step_us as f64 / *period as f64; 2])
        .collect();
    let angles = graph.with_doubles("Mul", tick, &rates);
    let angles =
        graph.with_doubles("Add", angles, &[0.0, std::f64::consts::FRAC_PI_2].repeat(how.periods_us.len()));
    let waves = graph.op("Sin", &[angles]);
    graph.cast(waves, Element::Float)
}

/// The unscaled rows of the layout.
fn rows(graph: &mut Graph, how: &Windowing, steps: Value, last: Value) -> Value {
    if how.layout == Layout::Steps {
        return steps;
    }
    let earlier = graph.columns(steps, 0..how.window - 1);
    if how.layout == Layout::Lags {
        let lags = graph.op("Sub", &[earlier, last]);
        return concat(graph, &[lags, last], 1);
    }
    let (rises, before) = (graph.op("Sub", &[last, steps]), [graph.columns(steps, 0..1), earlier]);
    let (rise, before) = (mean(graph, rises), concat(graph, &before, 1));
    let changes = graph.op("Sub", &[steps, before]);
    let changes = graph.op("Abs", &[changes]);
    let change = mean(graph, changes);
    let all = [graph.op("Sub", &[last, rise]), rise, graph.op("Sqrt", &[change])];
    concat(graph, &all, 1)
}

impl<'a> Log<'a> {
    /// `x` has a row for each step of each window.
    pub fn new(graph: &mut Graph, (schema, how): (&'a TableSchema, &'a Windowing), x: Value) -> Self {
        let (cycles, [mean, std]) =
            ((!how.periods_us.is_empty()).then(|| cycles(graph, how)), scales(graph, how));
        let steps = graph.rows(x, &[how.window, how.channels]);
        let last = graph.columns(steps, how.window - 1..how.window);
        let (rows, len) = (rows(graph, how, steps, last), how.kinds().count() * how.channels);
        let mut inputs = graph.rows(rows, &[len]);
        for (op, table) in [("Sub", mean), ("Div", std)] {
            let own = pick(
                graph,
                table,
                1,
                how.kinds().flat_map(|kind| kind * how.channels..(kind + 1) * how.channels),
            );
            inputs = graph.op(op, &[inputs, own]);
        }
        if let Some(cycles) = cycles {
            inputs = concat(graph, &[inputs, cycles], 1);
            if how.layout == Layout::Steps {
                let step = |step: usize| {
                    (step * how.channels..(step + 1) * how.channels)
                        .chain(len..len + 2 * how.periods_us.len())
                };
                inputs = pick(graph, inputs, 1, (0..how.window).flat_map(step));
            }
        }
        Self { schema, how, inputs, last, std }
    }

    pub fn outputs(&self, graph: &mut Graph, y: Value, threshold: Option<f64>) {
        let (how, count) = (self.how, self.how.targets().len());
        if count == 0 {
            let errors = graph.op("Sub", &[y, self.inputs]);
            let squares = graph.op("Mul", &[errors, errors]);
            let square = mean(graph, squares);
            let score = graph.op("Sqrt", &[square]);
            let score = graph.rows(score, &[]);
            graph.output("score", score, Element::Float, (&["batch"], &[]));
            if let Some(is_alarm) =
                threshold.map(|threshold| graph.with_floats("GreaterOrEqual", score, &[threshold as f32]))
            {
                let alarm = graph.cast(is_alarm, Element::Integer);
                graph.output("prediction", alarm, Element::Integer, (&["batch"], &[]));
            }
            return;
        }
        let last = pick(graph, self.last, 2, how.targets().iter().map(|(_, channel)| *channel));
        let parts = [
            y,
            graph.rows(last, &[count]),
            graph.columns(self.std, how.scaled_inputs()..how.scaled_inputs() + count),
        ];
        let [y, last, unit] = parts.map(|part| graph.cast(part, Element::Double));
        let (means, deviations): (Vec<f64>, Vec<f64>) =
            self.schema.target_units().into_iter().map(<(f64, f64)>::from).unzip();
        for (name, shift) in [("prediction", 0.0)]
            .into_iter()
            .chain(threshold.into_iter().flat_map(|radius| [("lower", -radius), ("upper", radius)]))
        {
            let shifted = graph.with_doubles("Add", y, &[shift]);
            let change = graph.op("Mul", &[shifted, unit]);
            let value = graph.op("Add", &[change, last]);
            let value = graph.with_doubles("Mul", value, &deviations);
            let value = graph.with_doubles("Add", value, &means);
            graph.output(name, value, Element::Double, (&["batch"], &[count]));
        }
    }
}
