//! A network that is one pretrained model instead of a chain of layers.

use super::{Network, Workspace, first};
use crate::batch::Batch;
use crate::layer::Costed;
use crate::loss::Loss;
use crate::model::pretrained::PretrainedModel;
use crate::model::{DataShape, Init};
use hcddl_kernels::loss::BatchLoss;

impl Network {
    pub(in crate::model) fn of_pretrained(model: Box<dyn PretrainedModel>, shape: DataShape) -> Self {
        let sizes = Costed {
            inputs: shape.row_len(),
            outputs: shape.output_len(),
            params: model.params_len(),
            tokens: 1,
        };
        Self {
            pretrained: Some(model),
            ..Self::new(vec![Box::new(sizes)], shape, Loss::CrossEntropy, Init::Torch)
        }
    }

    /// The pretrained model, if it is one. Such a network has no single layers, and takes no loss of the caller's.
    #[doc(hidden)]
    #[must_use]
    pub fn pretrained(&self) -> Option<&dyn PretrainedModel> {
        self.pretrained.as_deref()
    }

    pub(crate) fn pretrained_mut(&mut self) -> Option<&mut (dyn PretrainedModel + 'static)> {
        self.pretrained.as_deref_mut()
    }

    /// Whether it is a pretrained language model, which stores no outputs.
    #[doc(hidden)]
    #[must_use]
    pub fn is_generative(&self) -> bool {
        self.pretrained().is_some_and(PretrainedModel::is_generative)
    }

    pub(super) fn evaluate_pretrained(
        &self,
        model: &dyn PretrainedModel,
        work: &mut Workspace,
        params: &[f32],
        batch: &Batch,
    ) -> BatchLoss {
        if model.is_generative() {
            return model.loss(work, params, batch);
        }
        work.outputs = model.logits(work, params, batch);
        self.apply_loss(work.isa, &work.outputs, batch, first(&mut work.delta, work.outputs.len()))
    }
}
