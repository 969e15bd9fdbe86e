//! Weights and named values, from Rust to Python and back.

use hcddl::domain::Params;
use hcddl::policy::algorithm::{Layout, Value, Values, Weights};
use numpy::{PyArray1, PyArrayMethods, PyReadonlyArray1};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBool, PyDict, PyFloat, PyInt, PyList, PyString, PyTuple, PyType};
use pyo3::{IntoPyObjectExt, intern};
use std::sync::{Arc, OnceLock};

const MODULE: &str = "hcddl._weights";
/// A list that contains itself ends here.
const DEPTH_MAX: usize = 32;

fn class(py: Python<'_>) -> PyResult<&Bound<'_, PyType>> {
    static CLASS: PyOnceLock<Py<PyType>> = PyOnceLock::new();
    CLASS.import(py, MODULE, "Weights")
}

/// Makes `hcddl.Weights` of one model.
#[derive(Clone, Debug)]
pub struct Converter(Arc<Py<PyDict>>);

impl Converter {
    /// The one in `cache`, which is made on first use.
    pub fn cached(py: Python<'_>, cache: &OnceLock<Self>, layout: &Layout) -> PyResult<Self> {
        if let Some(known) = cache.get() {
            return Ok(known.clone());
        }
        let places = PyDict::new(py);
        for tensor in layout.tensors() {
            places.set_item(
                &tensor.name,
                (tensor.is_statistic, tensor.range.start, tensor.range.end, &tensor.shape),
            )?;
        }
        Ok(cache.get_or_init(|| Self(Arc::new(places.unbind()))).clone())
    }

    /// They are read-only, because a change in place would leave them with the statistics of another model.
    pub fn weights<'py>(&self, py: Python<'py>, weights: &Weights) -> PyResult<Bound<'py, PyAny>> {
        let array = |values: &[f32]| {
            let array = PyArray1::from_slice(py, values);
            array.readwrite().make_nonwriteable();
            array
        };
        class(py)?.call1((array(weights.values()), self.0.bind(py), weights.statistics().map(array)))
    }

    pub fn values<'py>(&self, py: Python<'py>, values: &Values) -> PyResult<Bound<'py, PyDict>> {
        let all = PyDict::new(py);
        for (name, value) in values {
            all.set_item(name, self.value(py, value)?)?;
        }
        Ok(all)
    }

    fn value<'py>(&self, py: Python<'py>, value: &Value) -> PyResult<Bound<'py, PyAny>> {
        let each =
            |items: &[Value]| items.iter().map(|item| self.value(py, item)).collect::<PyResult<Vec<_>>>();
        match value {
            Value::Bool(value) => value.into_bound_py_any(py),
            Value::Integer(value) => value.into_bound_py_any(py),
            Value::Number(value) => value.into_bound_py_any(py),
            Value::Text(value) => value.into_bound_py_any(py),
            Value::Weights(weights) => self.weights(py, weights),
            Value::Array { shape, dtype, values } => {
                let values = PyArray1::from_slice(py, values.values().unwrap_or_default());
                py.import(MODULE)?.call_method1("received_array", (values, shape, dtype))
            }
            Value::List(items) => each(items)?.into_bound_py_any(py),
            Value::Tuple(items) => PyTuple::new(py, each(items)?).map(Bound::into_any),
            Value::Map(pairs) => {
                let all = PyDict::new(py);
                for (key, value) in pairs {
                    all.set_item(self.value(py, key)?, self.value(py, value)?)?;
                }
                Ok(all.into_any())
            }
            _ => Ok(py.None().into_bound(py)),
        }
    }
}

fn floats(array: PyReadonlyArray1<'_, f32>) -> PyResult<Vec<f32>> {
    Ok(array.to_vec()?)
}

/// Of an `hcddl.Weights`.
pub fn weights_of(object: &Bound<'_, PyAny>) -> PyResult<Weights> {
    let py = object.py();
    let statistics: Option<PyReadonlyArray1<'_, f32>> =
        object.getattr(intern!(py, "_statistics"))?.extract()?;
    Ok(Weights::new(
        floats(object.getattr(intern!(py, "vector"))?.extract()?)?,
        statistics.map(floats).transpose()?,
    ))
}

pub fn values_of(all: &Bound<'_, PyDict>) -> PyResult<Values> {
    all.iter().map(|(name, value)| Ok((name.extract()?, value_of(&value, 0)?))).collect()
}

fn value_of(object: &Bound<'_, PyAny>, depth: usize) -> PyResult<Value> {
    if depth > DEPTH_MAX {
        return Err(pyo3::exceptions::PyValueError::new_err(format!(
            "values may be nested {DEPTH_MAX} levels deep"
        )));
    }
    let inner = |item: &Bound<'_, PyAny>| value_of(item, depth + 1);
    let items = || object.try_iter()?.map(|item| inner(&item?)).collect::<PyResult<_>>();
    Ok(match object {
        _ if object.is_none() => Value::Nothing,
        _ if object.is_instance_of::<PyBool>() => Value::Bool(object.extract()?),
        _ if object.is_instance_of::<PyInt>() => Value::Integer(object.extract()?),
        _ if object.is_instance_of::<PyFloat>() => Value::Number(object.extract()?),
        _ if object.is_instance_of::<PyString>() => Value::Text(object.extract()?),
        _ if object.is_instance_of::<PyList>() => Value::List(items()?),
        _ if object.is_instance_of::<PyTuple>() => Value::Tuple(items()?),
        _ if object.is_instance_of::<PyDict>() => Value::Map(
            object
                .cast::<PyDict>()?
                .iter()
                .map(|(key, value)| Ok((inner(&key)?, inner(&value)?)))
                .collect::<PyResult<_>>()?,
        ),
        _ if object.is_instance(class(object.py())?)? => Value::Weights(weights_of(object)?),
        _ => {
            let sent = object.py().import(MODULE)?.call_method1("sent_array", (object,))?;
            if !sent.is_instance_of::<PyTuple>() {
                return inner(&sent);
            }
            let (values, shape, dtype) = sent.extract()?;
            Value::Array { shape, dtype, values: Params::new(floats(values)?) }
        }
    })
}
