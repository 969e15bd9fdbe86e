"""State dicts into and out of runs."""

from __future__ import annotations

import hashlib
import json
import warnings
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from ._aggregator import PAYLOAD
from ._errors import HcddlError, HcddlWarning, warn
from ._fingerprint import is_other_module
from ._jobs import seeded
from ._torch_frozen import checksum_of
from ._torch_replica import aliases, build, cast


def save_beside(run: Path, state: Mapping[str, Any]) -> Path:
    """Stores the initial weights for resuming and replaying. A run's own directory must start empty."""
    from safetensors.torch import save

    tensors = {}
    for name, value in state.items():
        if not hasattr(value, "shape"):
            raise TypeError(f"`init_from`: expected a state dict of tensors, but {name!r} is a {type(value).__name__}")
        tensor = value.detach().cpu().clone() if isinstance(value, Tensor) else torch.tensor(value)
        # The engine reads only floats, and counters travel as such.
        tensors[name] = tensor.contiguous() if tensor.dim() else tensor.float()
    data, run = save(tensors), run.resolve()
    path = run.with_name(f"{run.name}-init-{hashlib.sha256(data).hexdigest()[:12]}.safetensors")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return path


def _read(path: Path) -> dict[str, Tensor]:
    from safetensors import SafetensorError
    from safetensors.torch import load_file

    try:
        return load_file(path)
    except (OSError, SafetensorError) as error:
        raise HcddlError(
            f"`training.init_from`: cannot read `{path}` as safetensors: {error}; "
            "for a file of `torch.save`, pass `init_from=torch.load(path)`"
        ) from None


def _listed(label: str, names: list[str]) -> str:
    more = f" and {len(names) - 8} more" if len(names) > 8 else ""
    return f"; {label}: {', '.join(names[:8])}{more}" if names else ""


def pretrained(path: Path, module: nn.Module, payloads: Mapping[str, Tensor]) -> tuple[dict[str, Tensor], list[str]]:
    """The tensors of a file that fit and differ from the module's, and a warning if it fits only in part."""
    own = {**dict(module.named_parameters()), **dict(module.named_buffers()), **payloads}
    names = {**aliases(module), **{name: name for name in payloads}}
    loaded, unused = {}, []
    for key, tensor in _read(path).items():
        name = names.get(key) or names.get(key.removeprefix("module1."))
        if name and tensor.shape == own[name].shape:
            loaded[name] = cast(tensor, own[name])
        else:
            unused.append(f"{key} {list(tensor.shape)}")
    missing = [f"{name} {list(own[name].shape)}" for name in own if own[name].requires_grad and name not in loaded]
    left = _listed("not loaded", missing) + _listed("only in the file", unused)
    if not loaded:
        raise HcddlError(f"`training.init_from`: no weights of `{path}` fit the module{left}")
    notes = [f"`training.init_from` provides {len(loaded)} of {len(own)} tensors{left}"] if left else []
    return {name: tensor for name, tensor in loaded.items() if not torch.equal(tensor, own[name])}, notes


def _check_against_record(run: Path, frozen: list[Tensor], registered: Any) -> None:
    """A name may stand for another module by now. One that the user passes may differ on purpose."""
    file = run / "provenance.json"
    scenarios = json.loads(file.read_bytes())["scenarios"] if file.is_file() else []
    recorded = scenarios[0]["fingerprints"] if scenarios else {}
    if "frozen weights" in recorded and recorded["frozen weights"] != str(checksum_of(frozen)):
        message = f"`{run}` was trained with other frozen weights than this module has"
        if registered:
            raise HcddlError(f"{message}; call `hcddl.torch.learner` with its own again, or give each learner a `name`")
        warn(message)
    if registered and is_other_module(recorded.get("code", ""), registered):
        warn(f"the module's code, or the version of Python, has changed since `{run}` was trained")


def state_dict(
    weights: Mapping[str, Any], origin: Any, seed: int, module: nn.Module | None, run: Path, *, is_registered: bool
) -> dict[str, Any]:
    """Completes a run's weights with the module's other tensors. `origin` is from `_hcddl.trained_by`."""
    make, options, init_from = origin or (None, "{}", None)
    is_learner = hasattr(make, "_reads_data")
    prefix = "module1." if not is_learner and all(name.startswith("module1.") for name in weights) else ""
    trained = {
        name.removeprefix(prefix): torch.tensor(weights[name]) for name in weights if not name.startswith(PAYLOAD)
    }
    if module is None and (factory := getattr(make, "_module", None)):
        module = build(lambda: factory(**json.loads(options)), seed)
    if module is None:
        message = "this run's module is not registered, so frozen and tied tensors may be missing; pass the module"
        warnings.warn(message, HcddlWarning, stacklevel=3)
        return trained
    # Another run may have its weights in this module.
    with seeded(seed):
        names, state = aliases(module), module.state_dict()
        start = pretrained(init_from, module, {})[0] if init_from and is_learner else {}
    if unknown := [
        name for name, new in trained.items() if name not in names or state.get(name, new).shape != new.shape
    ]:
        raise HcddlError(f"the run trained another module{_listed('tensors that do not fit', unknown)}")
    frozen = [start.get(name, param) for name, param in module.named_parameters() if name not in trained]
    _check_against_record(run, frozen, make if is_registered else None)
    values = {**start, **trained}
    state.update({key: cast(values[names[key]], old) for key, old in state.items() if names.get(key) in values})
    return state
