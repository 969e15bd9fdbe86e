"""Counts the operators that PyTorch code executes, as the kernels that device profiles have timings for."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import torch
from torch.utils._python_dispatch import TorchDispatchMode


class Kernel(NamedTuple):
    """Calls of a kernel. Kinds and sizes are those of `Kind` in operation.rs, and `conv2d` of cost.rs."""

    kind: str
    size: tuple[int, ...]
    times: float = 1.0

    @property
    def flops(self) -> float:
        if self.kind == "conv2d":
            batch, channels, height, width, filters, side, stride, padding, groups, passes = self.size
            pixels = math.prod((length + 2 * padding - side) // stride + 1 for length in (height, width))
            return self.times * passes * 2 * batch * pixels * filters * channels / groups * side**2
        return self.times * math.prod(self.size) * (2 if self.kind.startswith("product") else 1)


# A rule receives the operator's name, its arguments and its result.
_Rule = Callable[[str, Sequence[Any], Any], list[Kernel]]


def _tensors(value: Any) -> Iterator[torch.Tensor]:
    if isinstance(value, torch.Tensor):
        yield value
    elif isinstance(value, (list, tuple)):
        for item in value:
            yield from _tensors(item)


def _matmul(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    left, right = args[1:3] if "add" in name else args[:2]
    rows, columns = left.shape[-2] if left.dim() > 1 else 1, right.shape[-1] if right.dim() > 1 else 1
    # The built-in layers store weights as [inputs, outputs], the transpose of PyTorch's.
    kind = "product_right" if right.stride(-1) == 1 else "product"
    if left.dim() > 1 and left.stride(-2) == 1:
        kind, rows, columns = "product_left", columns, rows
    return [Kernel(kind, (rows, columns, left.shape[-1]), math.prod(left.shape[:-2]))]


def _convolution(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    passes = 1
    if "backward" in name:
        out, *args = args
        passes = sum(args[-1][:2])
    x, weight, _, stride, padding, dilation, is_transposed, _, groups = args[:9]
    is_square = x.dim() == 4 and all(len(set(sides)) == 1 for sides in (weight.shape[2:], stride, padding))
    if is_square and not is_transposed and max(dilation) == 1 and padding[0] < weight.shape[2]:
        # The built-in layer is costed over all its passes: three, or two if its input needs no gradient.
        whole = 3 if x.requires_grad else 2
        size = (*x.shape, weight.shape[0], weight.shape[2], stride[0], padding[0], groups, whole)
        return [Kernel("conv2d", size, passes / whole)]
    pixels = math.prod((x if is_transposed else out).shape[2:])
    window, times = math.prod(weight.shape[1:]), passes * x.shape[0] * groups
    return [
        Kernel("product", (weight.shape[0] // groups, pixels, window), times),
        Kernel("unfold", (pixels, window), times),
    ]


def _attention(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    passes = 2 if "backward" in name else 1
    query, key, value = args[passes - 1 : passes + 2]
    queries, keys, heads = query.shape[-2], key.shape[-2], math.prod(query.shape[:-2])
    return [
        Kernel("product_right", (queries, keys, query.shape[-1]), passes * heads),
        Kernel("product", (queries, value.shape[-1], keys), passes * heads),
        Kernel("loss", (keys, queries), heads),
    ]


def _fused_transformer(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    if args[0].is_nested:
        raise NotImplementedError
    batch, steps, width = args[0].shape
    weights = [tensor for tensor in _tensors(args) if tensor.dim() == 2 and width in tensor.shape]
    projections = [Kernel("product", (batch * steps, *weight.shape)) for weight in weights]
    return [*projections, Kernel("product", (steps, steps, width), 2 * batch)]


def _recurrence(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    passes, rows = 2 if "backward" in name else 1, math.prod(args[0].shape[:-1])
    weights = [weight for weight in _tensors(args[1:3]) if weight.dim() == 2]
    gates = "lstm_gates_backward" if "backward" in name else "lstm_gates"
    products = [Kernel("product", (rows, *weight.shape), passes) for weight in weights]
    return [*products, Kernel(gates, (weights[-1].shape[1],), rows * len(weights) / 2)]


def _normalisation(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    shape, suffix = args[0].shape, "_backward" if "backward" in name else ""
    if "batch" in name:
        return [Kernel("batch_norm" + suffix, (math.prod(shape[2:]), shape[0], shape[1]))]
    if "group" in name:
        groups = args[-2]
        return [Kernel("group_norm" + suffix, (math.prod(shape[2:]), shape[1] // groups, shape[0] * groups))]
    return [Kernel("layer_norm" + suffix, (shape[-1], math.prod(shape[:-1])))]


def _pooling(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    suffix = "_backward" if "backward" in name else ""
    pooled = args[0] if suffix else next(_tensors(out))
    x, window = args[1:3] if suffix else args[:2]
    area = window[0] * window[-1]
    if area != 4:
        return [Kernel("pool_wide" + suffix, (area, pooled.numel()))]
    kind = "pool" if "max" in name else "mean_pool"
    return [Kernel(kind + suffix, (x.shape[-1], math.ceil(x.numel() / x.shape[-1] ** 2)))]


def _softmax(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    classes = max(1, out.shape[args[1]]) if out.dim() else 1
    return [Kernel("loss", (classes, out.numel() // classes))]


def _per_output(kind: str) -> _Rule:
    return lambda name, args, out: [Kernel(kind, (tensor.numel(),)) for tensor in _tensors(out)]


def _elementwise(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    if name.startswith("_foreach"):
        return [Kernel("add", (tensor.numel(),)) for tensor in _tensors(args[0])]
    return [Kernel("add", (max((tensor.numel() for tensor in _tensors([args, out])), default=0),))]


def _free(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    return []


def _unknown(name: str, args: Sequence[Any], out: Any) -> list[Kernel]:
    raise NotImplementedError


# The first match applies.
_RULES: list[tuple[str, _Rule]] = [
    (r".*empty.*|_unsafe_view|unsafe_split.*|_local_scalar_dense|(t|transpose|squeeze|unsqueeze|detach)_", _free),
    (r"(b?add)?(b?mm|mv)_?|v?dot", _matmul),
    (r"_?convolution(_backward)?", _convolution),
    (r"_scaled_dot_product.*", _attention),
    (r"_transformer_encoder_layer_fwd|_native_multi_head_attention", _fused_transformer),
    (r"(mkldnn_rnn_layer|_cudnn_rnn|miopen_rnn)(_backward)?", _recurrence),
    (r".*(batch|group|layer)_norm.*", _normalisation),
    (r"(max|avg)_pool2d.*", _pooling),
    (r"(_log|_safe)?_softmax", _softmax),
    (r"embedding|index|index_select|gather|clone|cat|stack|_to_copy|copy_", _per_output("copy")),
    (r"(tanh|sigmoid|exp|log|erf|gelu|silu|elu|softplus|mish|sin|cos)_?|(gelu|silu)_backward", _per_output("sigmoid")),
    (r"bernoulli_?|normal_?|uniform_|rand.*", _per_output("dropout")),
    (r"relu_?", _per_output("relu")),
    (r"linalg_vector_norm|.*upsample.*", _elementwise),
    # The work of these grows faster than their inputs, or depends on their values.
    (r".*(linalg|fft|dist|linear|conv|rnn|lstm|attention|_mm|addmm|matmul|solve|cholesky|ctc|_bag).*", _unknown),
    (r".*", _elementwise),
]
_COMPOSITE = torch._C.DispatchKey.CompositeImplicitAutograd
_rules: dict[Any, tuple[str, _Rule]] = {}


def _rule(operator: Any) -> tuple[str, _Rule]:
    name = operator.overloadpacket.__name__
    if operator.is_view or operator.namespace in ("profiler", "prim"):
        return name, _free
    if operator.namespace != "aten":
        return f"{operator.namespace}.{name}", _unknown
    return name, next(rule for pattern, rule in _RULES if re.fullmatch(pattern, name))


def _is_composite(operator: Any) -> bool:
    return torch._C._dispatch_has_kernel_for_dispatch_key(operator.name(), _COMPOSITE)


class Counter(TorchDispatchMode):
    """A context that counts every operator of this thread, including those of backward passes.

    Attributes:
        unknown: The operators whose cost is missing from the count.
    """

    def __init__(self) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self._calls: dict[tuple[str, tuple[int, ...]], float] = {}
        self.unknown: set[str] = set()

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        # Skipping the compiler would import it, which takes seconds.
        return False

    @property
    def kernels(self) -> list[Kernel]:
        return [Kernel(kind, size, times) for (kind, size), times in self._calls.items() if all(size[:3])]

    @property
    def flops(self) -> float:
        return sum(kernel.flops for kernel in self.kernels)

    def __torch_dispatch__(self, func: Any, types: Any, args: Sequence[Any] = (), kwargs: Any = None) -> Any:
        name, rule = _rules.get(func) or _rules.setdefault(func, _rule(func))
        # Without autograd, operators such as `linear` arrive whole instead of as their parts.
        if rule is not _free and torch.is_inference_mode_enabled() and _is_composite(func):
            with self:
                return func._op_dk(_COMPOSITE, *args, **(kwargs or {}))
        out = func(*args, **(kwargs or {}))
        if rule is _matmul and any(tensor.layout != torch.strided for tensor in _tensors(args)):
            name, rule = f"sparse {name}", _unknown
        try:
            for kind, size, times in rule(name, args, out):
                self._calls[kind, size] = self._calls.get((kind, size), 0.0) + times
        except RuntimeError:
            # Besides `_unknown`, nested tensors raise this: they have no shape.
            self.unknown.add(name)
        return out
