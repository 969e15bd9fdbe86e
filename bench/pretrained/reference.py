"""The same model in transformers or timm, with peft, and the comparisons with it."""

import re
from pathlib import Path
from typing import Any

import peft
import timm
import torch
import transformers
from native import IGNORE, Case, Native

HEADS = ("classifier.", "pre_classifier.", "score.", "fc.")
TOLERANCE = 1e-3


def shifted(ids: torch.Tensor) -> torch.Tensor:
    """The targets of a language model."""
    return torch.nn.functional.pad(ids[:, 1:], (0, 1), value=IGNORE)


def load(case: Case, dtype: torch.dtype) -> Any:
    if case.inputs.is_floating_point() and "model_type" in Path(case.folder, "config.json").read_text():
        options: dict[str, Any] = {"dtype": dtype, "num_labels": case.classes, "ignore_mismatched_sizes": True}
        return transformers.AutoModelForImageClassification.from_pretrained(case.folder, **options)
    if case.inputs.is_floating_point():
        return timm.create_model(f"local-dir:{case.folder}", pretrained=True, num_classes=case.classes).to(dtype)
    if not case.classes:
        return transformers.AutoModelForCausalLM.from_pretrained(case.folder, dtype=dtype, use_cache=False)
    classifier = transformers.AutoModelForSequenceClassification
    return classifier.from_pretrained(case.folder, dtype=dtype, num_labels=case.classes)


class Reference:
    """Starts from the native model's weights. Adapters arrive through its export. Dropout is off."""

    def __init__(self, native: Native, dtype: torch.dtype = torch.float32) -> None:
        self.case, self.dtype = native.case, dtype
        self.model = load(self.case, dtype)
        if self.case.tuning in ("lora", "frozen_a"):
            native.call("export")
            self.model = peft.PeftModel.from_pretrained(self.model, native.scratch.name, is_trainable=True)
        else:
            head = {name: values for name, values in native.named(native.weights).items() if name.startswith(HEADS)}
            self.model.load_state_dict(head, strict=False)
        self.model.eval()
        self.trained = {
            name.removeprefix("base_model.model.").replace(".modules_to_save", "").replace(".default", ""): values
            for name, values in self.model.named_parameters()
            if values.requires_grad and not (self.case.tuning == "frozen_a" and "lora_A" in name)
        }

    def backward(self, softmax: torch.dtype = torch.float32) -> tuple[float, torch.Tensor]:
        """Computes the gradients, and returns the loss and the logits."""
        inputs = self.case.inputs
        self.model.zero_grad()
        if inputs.is_floating_point():
            output = self.model(inputs.to(self.dtype))
            logits = getattr(output, "logits", output)
        else:
            logits = self.model(input_ids=inputs.clamp(min=0), attention_mask=inputs != IGNORE).logits
        targets = self.case.targets.flatten()
        loss = torch.nn.functional.cross_entropy(logits.flatten(0, -2).to(softmax), targets, ignore_index=IGNORE)
        torch.autograd.backward(loss)
        return loss.item(), logits.detach()

    def features(self) -> Any:
        inputs = self.case.inputs
        if hasattr(self.model, "vit"):
            return self.model.vit(inputs).last_hidden_state[:, 0]
        if inputs.is_floating_point():
            return self.model.forward_features(inputs).mean((2, 3))
        mask = inputs != IGNORE
        hidden = self.model.base_model(input_ids=inputs.clamp(min=0), attention_mask=mask).last_hidden_state
        return (hidden * mask[..., None]).sum(1) / mask.sum(1, keepdim=True)


def compare(case: Case, gradient_tolerance: float = TOLERANCE) -> str:
    """Checks the loss, the accuracy and each tensor's gradient; or the features of a frozen encoder."""
    native = Native(case)
    for name, values in native.named(native.weights).items():
        # While B is zero, so is the gradient of A.
        if "lora_B" in name:
            values.normal_(std=0.01)
    reference = Reference(native)
    if case.tuning == "head":
        expected = reference.features().detach().flatten()
        error = (native.call("features")[0] - expected).norm() / expected.norm()
        assert error < TOLERANCE, error
        return f"features {error:.0e}"
    assert native.shapes == {name: list(values.shape) for name, values in reference.trained.items()}
    # In f32, the rounding of PyTorch's own softmax over 50,257 tokens moves distilgpt2's gradients by 1e-3.
    (gradient, reply), (loss, logits) = native.call("gradient"), reference.backward(softmax=torch.float64)
    assert abs(reply["loss"] - loss) < TOLERANCE, (reply, loss)
    assert reply["correct"] == (logits.argmax(-1) == case.targets).sum(), reply
    errors = {}
    for name, ours in native.named(gradient).items():
        # Softmax cancels an encoder's key bias, so its gradient is rounding noise; the query's gives the scale.
        query = re.sub(r"k(_lin|_proj)\.bias", r"q\1.bias", name.replace("key.bias", "query.bias"))
        scale = reference.trained[query].grad.norm()
        errors[name] = float((ours - reference.trained[name].grad).norm() / scale)
        assert errors[name] < gradient_tolerance, (name, errors[name])
    if not case.classes:
        compare_generation(native, reference)
    return f"loss {reply['loss']:.5f} ({abs(reply['loss'] - loss):.0e}), worst gradient {max(errors.values()):.0e}"


def compare_generation(native: Native, reference: Reference) -> None:
    prompt = native.case.inputs[:1, :12]
    tokens = native.call("generate", prompt)[0].long()
    logits = reference.model(input_ids=torch.cat([prompt, tokens[None]], 1)).logits
    assert tokens.tolist() == logits[0, 11:-1].argmax(-1).tolist()


def follow(case: Case, lr: float) -> str:
    """Checks twenty steps of PyTorch's AdamW on each side's own gradients."""
    native = Native(case)
    reference = Reference(native)
    optimizer = torch.optim.AdamW([native.weights, *reference.trained.values()], lr=lr)
    losses = []
    for _ in range(20):
        native.weights.grad, reply = native.call("gradient")
        losses.append((reply["loss"], reference.backward()[0]))
        optimizer.step()
    gap = max(abs(ours - theirs) for ours, theirs in losses)
    assert gap < 0.01 and losses[-1][0] < losses[0][0] - 0.1, losses
    return f"loss {losses[0][0]:.5f} to {losses[-1][0]:.5f}, largest gap {gap:.0e}"
