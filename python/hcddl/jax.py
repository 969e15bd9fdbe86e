"""Models written with JAX, usable with every policy.

    @hcddl.jax.model
    class Net(flax.linen.Module): ...

    hcddl.simulate(scenario, model=Net)

Any class will do whose objects have `init(key, x)`, which returns parameters (a tree of arrays), and `apply(params, x)`, which
returns the outputs of a batch: modules of Flax have both. JAX computes gradients; hcddl applies them (`training.optimizer`).
"""

from __future__ import annotations

import functools
import inspect
import threading
from collections.abc import Callable
from typing import Any

import jax
import jax.numpy as jnp
import numpy as np
from jax.flatten_util import ravel_pytree

from ._extend import Model, _snake, add

_LOSSES = ("cross_entropy", "nll", "binary_cross_entropy", "mean_squared")


class JaxModel(Model):
    """Functions of JAX as a model of the simulator."""

    def __init__(self, net: Any, loss: str, flops: float | None) -> None:
        self._net, self._flops, self.loss = net, flops, loss
        self._pullbacks: dict[int, Any] = {}

    def begin(self, shape: dict[str, Any]) -> None:
        if shape["sequence"]:
            raise ValueError("sequence data is not supported for JAX models; use a built-in model")
        self._image = tuple(shape["image"]) if "image" in shape else None
        self._one = self._samples(np.zeros(int(np.prod(self._image or (1,))), dtype=np.float32), 1)
        params = self._net.init(jax.random.key(0), self._one)
        leaves = jax.tree_util.tree_leaves_with_path(params)
        if unlike := {str(leaf.dtype) for _, leaf in leaves} - {"float32"}:
            raise ValueError(f"expected parameters of the type float32, found {', '.join(sorted(unlike))}")
        self.tensors = [(jax.tree_util.keystr(path, simple=True, separator="."), list(leaf.shape), False) for path, leaf in leaves]
        flat, unravel = ravel_pytree(params)

        def outputs(flat: jax.Array, x: jax.Array) -> jax.Array:
            return self._net.apply(unravel(flat), x)

        self._classes = shape["outputs"]
        found = jax.eval_shape(outputs, flat, self._one).shape
        if found != (1, self._classes):
            raise ValueError(f"expected outputs of the shape (1, {self._classes}) for one sample, found {found}")
        self._outputs = jax.jit(outputs)
        self._outputs_and_pullback = jax.jit(lambda flat, x: jax.vjp(lambda flat: outputs(flat, x), flat))
        self._pull = jax.jit(lambda pullback, dy: pullback(dy)[0])
        counted = self._outputs.lower(flat, self._one).cost_analysis() or {}
        self.flops = self._flops or counted.get("flops") or 2.0 * flat.size

    def _samples(self, x: np.ndarray, batch: int) -> jax.Array:
        """Tokens `[batch]`, features `[batch, n]` or images `[batch, height, width, channels]`, as Flax has them."""
        samples = jnp.asarray(x)
        if self._image is None:
            return samples.astype(jnp.int32)
        if self._image[:2] == (1, 1):
            return samples.reshape(batch, -1)
        return samples.reshape(batch, *self._image).transpose(0, 2, 3, 1)

    def first(self, seed: int) -> np.ndarray:
        # A key takes 32 bits.
        key = jax.random.fold_in(jax.random.key(seed % 2**32), seed >> 32)
        return np.asarray(ravel_pytree(self._net.init(key, self._one))[0])

    def forward(self, params: np.ndarray, x: np.ndarray, batch: int, steps: int, training: int | None) -> np.ndarray:
        samples = self._samples(x, batch)
        if training is None:
            return np.asarray(self._outputs(params, samples))
        y, self._pullbacks[threading.get_ident()] = self._outputs_and_pullback(params, samples)
        return np.asarray(y)

    def backward(self, dy: np.ndarray) -> np.ndarray:
        pullback = self._pullbacks.pop(threading.get_ident())
        return np.asarray(self._pull(pullback, dy.reshape(-1, self._classes)))


def model(
    make: Callable[..., Any] | None = None,
    /,
    *,
    name: str | None = None,
    loss: str = "cross_entropy",
    flops: float | None = None,
) -> Any:
    """Registers a class with `init` and `apply`, or a function that makes such an object; its arguments are options in scenarios.

    Args:
        make: The class or function.
        name: The name used in scenarios. Default: its own name in snake case.
        loss: `cross_entropy`, `nll`, `binary_cross_entropy` or `mean_squared`.
        flops: Operations of one sample's forward pass, used to model compute time. Default: counted automatically.
    """
    if make is None:
        return functools.partial(model, name=name, loss=loss, flops=flops)
    if loss not in _LOSSES:
        raise ValueError(f"expected a loss of {', '.join(_LOSSES)}, found {loss!r}")
    name = name or _snake(make.__name__)

    def build(**options: Any) -> JaxModel:
        return JaxModel(make(**options), loss, flops)

    # Flax gives modules two fields of its own.
    options = [option for option in inspect.signature(make).parameters if option not in ("parent", "name")]
    add("models", name, make, build, (inspect.getdoc(make) or "a model of JAX").split("\n")[0], options)
    return make
