"""Models written with PyTorch, usable with every policy.

    @hcddl.torch.model
    class Net(torch.nn.Module): ...

    hcddl.simulate(scenario, model=Net)

PyTorch computes gradients; hcddl applies them (`training.optimizer`), so that momentum, FedProx or SCAFFOLD work with any
module. Float buffers, such as those of batch normalisation, are sent as running statistics, which servers average.
"""

from __future__ import annotations

import functools
import inspect
import threading
from collections.abc import Callable
from typing import Any

import numpy as np
import torch

from ._data import of_dataset
from ._extend import Model, _snake, add

_LOSSES = {
    "CrossEntropyLoss": "cross_entropy",
    "NLLLoss": "nll",
    "BCELoss": "binary_cross_entropy",
    "MSELoss": "mean_squared",
}

# The generator of PyTorch is one for all threads: whoever draws from it after seeding it must be alone.
_GENERATOR = threading.RLock()


def _loss(loss: Any) -> str:
    name = loss if isinstance(loss, str) else _LOSSES.get(type(loss).__name__, "")
    if name not in _LOSSES.values():
        raise ValueError(f"expected a loss of {', '.join(_LOSSES)} or its name in a scenario, found {loss!r}")
    return name


def _draws(module: torch.nn.Module) -> bool:
    """Whether a forward pass in training takes random numbers."""
    named = ("Dropout", "RReLU")
    return any(type(part).__name__.endswith(named) or getattr(part, "dropout", 0.0) for part in module.modules())


class _Here:
    """A thread's own copy of a module, whose parameters lie in one vector."""

    def __init__(self, module: torch.nn.Module, threads: int) -> None:
        torch.set_num_threads(threads)
        self.module = module
        params = list(module.parameters())
        length = sum(param.numel() for param in params)
        self.flat, self.gradient = torch.zeros(length), torch.zeros(length)
        start = 0
        for param in params:
            end = start + param.numel()
            param.data = self.flat[start:end].view(param.shape)
            param.grad = self.gradient[start:end].view(param.shape)
            start = end
        self.buffers = [buffer for buffer in module.buffers() if buffer.is_floating_point()]
        self.y: torch.Tensor | None = None

    def take(self, params: np.ndarray) -> None:
        values = torch.from_numpy(params)
        self.flat.copy_(values[: len(self.flat)])
        start = len(self.flat)
        for buffer in self.buffers:
            buffer.copy_(values[start : start + buffer.numel()].view(buffer.shape))
            start += buffer.numel()


class TorchModel(Model):
    """A module as a model of the simulator."""

    def __init__(self, make: Callable[[], torch.nn.Module], loss: Any, flops: float | None, threads: int) -> None:
        self._make, self._flops, self._threads = make, flops, threads
        self.loss = _loss(loss)
        # Not `threading.local`: threads of the simulator lose that while they end, when modules cannot be taken apart.
        self._threads_own: dict[int, _Here] = {}
        self._frozen: set[str] = set()

    def begin(self, shape: dict[str, Any]) -> None:
        if shape["sequence"]:
            raise ValueError("sequence data is not supported for PyTorch modules; use a built-in model")
        self._image = tuple(shape["image"]) if "image" in shape else None
        if self._image and self._image[:2] == (1, 1):
            self._image = self._image[2:]
        module = self._new(0)
        params = [(name, list(param.shape), False) for name, param in module.named_parameters()]
        buffers = [(name, list(b.shape), True) for name, b in module.named_buffers() if b.is_floating_point()]
        self.tensors = params + buffers
        self._draws = _draws(module)
        self._mixes_samples = any(isinstance(part, torch.nn.modules.batchnorm._BatchNorm) for part in module.modules())
        x = self._samples(np.zeros(int(np.prod(self._image or (1,))), dtype=np.float32), 1)
        with torch.no_grad():
            y = module.eval()(x)
        if y.shape != (1, shape["outputs"]):
            raise ValueError(f"expected outputs of the shape (1, {shape['outputs']}) for one sample, found {tuple(y.shape)}")
        self.flops = self._flops or _count(module, x)

    def _new(self, seed: int) -> torch.nn.Module:
        with _GENERATOR, torch.random.fork_rng(devices=[]):
            torch.manual_seed(seed)
            module = self._make()
        for name, param in module.named_parameters():
            if name in self._frozen:
                param.requires_grad_(False)
        return module

    def _freeze(self, frozen: list[bool]) -> float:
        """Stops the gradients of these tensors. Returns the fraction of a step's operations that remains."""
        before = self._step_flops()
        self._frozen = {tensor[0] for index, tensor in enumerate(self.tensors) if frozen[index]}
        return self._step_flops() / before if before else 1.0

    def _step_flops(self) -> float:
        from torch.utils.flop_counter import FlopCounterMode

        module = self._new(0).eval()
        x = self._samples(np.zeros(int(np.prod(self._image or (1,))), dtype=np.float32), 1)
        with torch.enable_grad(), FlopCounterMode(display=False) as counter:
            module(x).sum().backward()
        return float(counter.get_total_flops())

    def _samples(self, x: np.ndarray, batch: int) -> torch.Tensor:
        samples = torch.from_numpy(x)
        return samples.view(batch, *self._image) if self._image else samples.long()

    def _mine(self) -> _Here:
        thread = threading.get_ident()
        if thread not in self._threads_own:
            self._threads_own[thread] = _Here(self._new(0), self._threads)
        return self._threads_own[thread]

    def first(self, seed: int) -> np.ndarray:
        module = self._new(seed % 2**63)
        tensors = [*module.parameters(), *(b for b in module.buffers() if b.is_floating_point())]
        return torch.cat([tensor.detach().reshape(-1).float() for tensor in tensors]).numpy()

    def forward(self, params: np.ndarray, x: np.ndarray, batch: int, steps: int, training: int | None) -> np.ndarray:
        here = self._mine()
        with torch.no_grad():
            here.take(params)
        samples = self._samples(x, batch)
        if training is None:
            with torch.no_grad():
                return here.module.eval()(samples).numpy()
        here.module.train()
        # Frozen statistics cannot follow the data, so training must normalise with them as evaluation does.
        for name, part in here.module.named_modules() if self._frozen else ():
            if {f"{name}.running_mean", f"{name}.running_var"} <= self._frozen:
                part.eval()
        if self._draws:
            with _GENERATOR, torch.random.fork_rng(devices=[]):
                torch.manual_seed(training % 2**63)
                here.y = here.module(samples)
        else:
            here.y = here.module(samples)
        return here.y.detach().numpy()

    def backward(self, dy: np.ndarray) -> np.ndarray:
        here = self._mine()
        assert here.y is not None, "a forward pass comes first"
        here.gradient.zero_()
        here.y.backward(torch.from_numpy(dy).view(here.y.shape))
        here.y = None
        if not here.buffers:
            return here.gradient.numpy()
        return torch.cat([here.gradient, *(buffer.reshape(-1) for buffer in here.buffers)]).numpy()


def _count(module: torch.nn.Module, x: torch.Tensor) -> float:
    """Operations of one sample's forward pass: counted where PyTorch can, else two for each parameter."""
    from torch.utils.flop_counter import FlopCounterMode

    with FlopCounterMode(display=False) as counter, torch.no_grad():
        module(x)
    return float(counter.get_total_flops()) or 2.0 * sum(param.numel() for param in module.parameters())


def model(
    make: Callable[..., torch.nn.Module] | None = None,
    /,
    *,
    name: str | None = None,
    loss: Any = "cross_entropy",
    flops: float | None = None,
    threads: int = 1,
) -> Any:
    """Registers a module's class, or a function that makes one; its arguments are options in scenarios.

    Args:
        make: The class or function.
        name: The name used in scenarios. Default: its own name in snake case.
        loss: A loss of `torch.nn`, or its name in a scenario: `cross_entropy`, `nll`, `binary_cross_entropy`, `mean_squared`.
        flops: Operations of one sample's forward pass, used to model compute time. Default: counted automatically.
        threads: Number of PyTorch threads per step. It can change the last bits of the results.
    """
    if make is None:
        return functools.partial(model, name=name, loss=loss, flops=flops, threads=threads)
    name, kind = name or _snake(make.__name__), _loss(loss)

    def build(**options: Any) -> TorchModel:
        return TorchModel(functools.partial(make, **options), kind, flops, threads)

    summary = (inspect.getdoc(make) or "a module of PyTorch").split("\n")[0]
    add("models", name, make, build, summary, list(inspect.signature(make).parameters))
    return make


def arrays(train: torch.utils.data.Dataset, test: torch.utils.data.Dataset) -> tuple[Any, Any]:
    """Converts PyTorch training and test datasets to the `dataset` argument of `hcddl.simulate`."""
    return of_dataset(train), of_dataset(test)
