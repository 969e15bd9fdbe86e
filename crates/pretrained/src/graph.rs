//! Runs an [`Op`] as a custom operation of candle, whose autograd then calls its backward pass.
//!
//! Candle itself only adds up the gradients of a tensor, element by element and in the order of the graph, so their bits are
//! the same everywhere. It would keep every intermediate result; [`Graph::release_unread`] frees those that no backward pass reads.

use crate::Compute;
use crate::compute::locked;
use crate::ops::{Op, Work};
use candle_core::backprop::GradStore;
use candle_core::op::BackpropOp;
use candle_core::{
    CpuStorage, CustomOp1, CustomOp3, InplaceOp1, Layout, Result, Shape, Storage, Tensor, bail,
};
use std::cell::RefCell;
use std::sync::Mutex;

/// A tensor outside of any graph. In a dry run it has a shape, but no data.
#[derive(Clone)]
pub(crate) struct Values {
    pub data: Vec<f32>,
    pub shape: Shape,
    pub needs_gradient: bool,
}

impl Values {
    pub fn new(data: Vec<f32>, shape: &[usize]) -> Self {
        Self { data, shape: shape.into(), needs_gradient: false }
    }

    pub fn into_tensor(self) -> Tensor {
        let storage = Storage::Cpu(CpuStorage::F32(self.data));
        Tensor::from_storage(storage, self.shape, BackpropOp::none(), self.needs_gradient)
    }

    /// Moves the data out of a tensor, which keeps its shape and its place in the graph.
    pub fn take(tensor: &Tensor) -> Result<Self> {
        let taken = Take::default();
        tensor.inplace_op1(&taken)?;
        Ok(Self {
            data: taken.0.into_inner(),
            shape: tensor.shape().clone(),
            needs_gradient: tensor.track_op(),
        })
    }
}

/// The operations of one stage of a model.
pub(crate) struct Graph {
    /// None in a dry run, which only records shapes and work.
    compute: Option<Compute>,
    pub record: Mutex<Record>,
}

#[derive(Default)]
pub(crate) struct Record {
    pub outputs: Vec<Tensor>,
    /// What the backward pass reads.
    pub read: Vec<Tensor>,
    /// Of each output; only in a dry run.
    pub work: Vec<Work>,
}

impl Record {
    pub fn is_read(&self, tensor: &Tensor) -> bool {
        self.read.iter().any(|read| read.id() == tensor.id())
    }
}

impl Graph {
    pub fn new(compute: Option<Compute>) -> Self {
        Self { compute, record: Mutex::default() }
    }

    /// Applies an operation whose result has this shape.
    pub fn apply(&self, op: Box<dyn Op>, inputs: [Option<&Tensor>; 3], shape: &[usize]) -> Result<Tensor> {
        let inputs =
            inputs.map(|input| input.cloned().unwrap_or_else(|| Values::new(Vec::new(), &[0]).into_tensor()));
        let wanted = inputs.each_ref().map(Tensor::track_op);
        let needs_gradient = wanted.contains(&true);
        let mut record = locked(&self.record);
        for (input, is_read) in inputs.iter().zip(op.reads(wanted)) {
            if needs_gradient && is_read && !record.is_read(input) {
                record.read.push(input.clone());
            }
        }
        let output = if let Some(compute) = self.compute {
            inputs[0].apply_op3(&inputs[1], &inputs[2], Custom { op, compute, shape: shape.into() })?
        } else {
            record.work.push(op.work(wanted));
            Values { needs_gradient, ..Values::new(Vec::new(), shape) }.into_tensor()
        };
        if needs_gradient || self.compute.is_none() {
            record.outputs.push(output.clone());
        }
        Ok(output)
    }

    pub fn release_unread(&self) -> Result<()> {
        let record = locked(&self.record);
        record
            .outputs
            .iter()
            .filter(|output| !record.is_read(output))
            .try_for_each(|output| Values::take(output).map(drop))
    }
}

/// Backpropagates from a tensor whose gradient is known.
pub(crate) fn backward(output: &Tensor, gradient: Vec<f32>) -> Result<GradStore> {
    output.apply_op1(Seed(Values::new(gradient, output.dims()).into_tensor()))?.backward()
}

struct Custom {
    op: Box<dyn Op>,
    compute: Compute,
    shape: Shape,
}

// Layouts are ignored: the models make no views, so each tensor is the whole of its storage.
impl CustomOp3 for Custom {
    fn name(&self) -> &'static str {
        "hcddl-kernel"
    }

    fn cpu_fwd(
        &self,
        a: &CpuStorage,
        _: &Layout,
        b: &CpuStorage,
        _: &Layout,
        c: &CpuStorage,
        _: &Layout,
    ) -> Result<(CpuStorage, Shape)> {
        let mut output = vec![0.0; self.shape.elem_count()];
        self.op.forward(self.compute, [a.as_slice()?, b.as_slice()?, c.as_slice()?], &mut output);
        Ok((CpuStorage::F32(output), self.shape.clone()))
    }

    fn bwd(
        &self,
        a: &Tensor,
        b: &Tensor,
        c: &Tensor,
        _: &Tensor,
        dy: &Tensor,
    ) -> Result<(Option<Tensor>, Option<Tensor>, Option<Tensor>)> {
        let [mut da, mut db, mut dc] =
            [a, b, c].map(|input| vec![0.0; if input.track_op() { input.elem_count() } else { 0 }]);
        let storages = [a, b, c, dy].map(|tensor| tensor.storage_and_layout().0);
        let slice = |index: usize| match &*storages[index] {
            Storage::Cpu(storage) => storage.as_slice::<f32>(),
            _ => bail!("a tensor is not on the CPU"),
        };
        self.op.backward(
            self.compute,
            [slice(0)?, slice(1)?, slice(2)?],
            slice(3)?,
            [&mut da, &mut db, &mut dc],
        );
        let gradient =
            |input: &Tensor, data| input.track_op().then(|| Values::new(data, input.dims()).into_tensor());
        Ok((gradient(a, da), gradient(b, db), gradient(c, dc)))
    }
}

/// A scalar with a given gradient, since candle can only backpropagate from ones.
struct Seed(Tensor);

impl CustomOp1 for Seed {
    fn name(&self) -> &'static str {
        "seed"
    }

    fn cpu_fwd(&self, _: &CpuStorage, _: &Layout) -> Result<(CpuStorage, Shape)> {
        Ok((CpuStorage::F32(vec![0.0]), Shape::from(())))
    }

    fn bwd(&self, _: &Tensor, _: &Tensor, _: &Tensor) -> Result<Option<Tensor>> {
        Ok(Some(self.0.clone()))
    }
}

#[derive(Default)]
struct Take(RefCell<Vec<f32>>);

impl InplaceOp1 for Take {
    fn name(&self) -> &'static str {
        "take"
    }

    fn cpu_fwd(&self, storage: &mut CpuStorage, _: &Layout) -> Result<()> {
        let CpuStorage::F32(data) = storage else { bail!("a tensor is not f32") };
        self.0.replace(std::mem::take(data));
        Ok(())
    }
}
