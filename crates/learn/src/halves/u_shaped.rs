//! A network in three parts: the last layers lie with the samples too, so that no target leaves its client.

use super::{Halves, Moment, back, forward, judge_outputs, judge_rows, step, values};
use crate::batch::Batch;
use crate::layer::Layer;
use crate::local::LocalRule;
use hcddl_domain::work::{Activations, Half, HalfMade};
use hcddl_domain::{OptionError, Params};

impl Halves {
    /// The same with so many of the server's last layers, one or more, at the clients.
    ///
    /// # Errors
    /// When none would be left to the server.
    pub fn with_last(mut self, last: usize) -> Result<Self, OptionError> {
        let (first, others) = (self.front.layers().count(), self.top.layers().count());
        if last >= others {
            let all = first + others;
            let message = format!(
                "expected a layer for the server, found the first {first} and the last {last} of {all} on the workers"
            );
            let allowed = match all {
                2 => "a model of three layers or more".to_owned(),
                _ => format!("`layers` and `last` that add up to at most {}", all - 1),
            };
            return Err(OptionError::new("", message, allowed));
        }
        self.last = Some(self.top.split_off(others - last));
        Ok(self)
    }

    /// What the server's layers make of a client's outputs; with a slope their step, for which they run forward again.
    pub(crate) fn between(
        &self,
        at: Moment,
        rule: &LocalRule,
        own: Half,
        given: &Activations,
        slope: Option<&Params>,
    ) -> Result<HalfMade, String> {
        if let Err(strange) = judge_outputs(given, self.front.output_len(), |pass| self.front.after(pass)) {
            return Ok(HalfMade::Refused(strange));
        }
        let pass = self.front.after(at.pass(given.samples as usize, given.steps as usize));
        let (rows, width) = (self.top.after(pass).rows(), self.top.output_len());
        if let Some(Err(strange)) = slope.map(|slope| judge_rows(slope, rows, width)) {
            return Ok(HalfMade::Refused(strange));
        }
        let (params, x) =
            (values(&own.params, self.top.params_len())?, values(&given.values, given.values.len())?);
        let mut run = forward(&self.top, pass, params, x);
        let Some(slope) = slope else {
            return Ok(HalfMade::Forward(Activations { values: Params::new(run.y), ..given.clone() }));
        };
        let mut delta = values(slope, run.y.len())?.to_vec();
        let (gradient, slope) = back(&self.top, pass, params, x, &mut run, &mut delta);
        Ok(HalfMade::Middle { own: step(at, rule, own, &gradient)?, slope: Params::new(slope), loss: 0.0 })
    }

    /// The last layers' step on what the server has made of a batch.
    pub(crate) fn last(
        &self,
        at: Moment,
        rule: &LocalRule,
        own: Half,
        batch: &Batch,
        given: &Params,
    ) -> Result<HalfMade, String> {
        let last = self.last.as_ref().ok_or("the last layers of this network run on the server")?;
        let pass = self.top.after(self.front.after(at.pass(batch.samples, batch.steps)));
        let x = values(given, pass.rows() * self.top.output_len())?;
        self.to_loss(at, rule, (last, own), (pass, x), &batch.targets)
    }
}
