"""Registers the device type `other`. It computes on the CPU, but like a GPU it refuses NumPy and tensors of another device."""

import ctypes

import torch
from torch.utils import backend_registration
from torch.utils._pytree import tree_leaves, tree_map
from torch.utils.dlpack import from_dlpack, to_dlpack

backend_registration._setup_privateuseone_for_python_backend("other")

# DLPack's device types.
CPU, OTHER = 1, 12
pointer = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
    ("PyCapsule_GetPointer", ctypes.pythonapi)
)
operations = []


def relabelled(tensor, device):
    capsule = to_dlpack(tensor)
    ctypes.c_int.from_address(pointer(capsule, b"dltensor") + 8).value = device
    return from_dlpack(capsule)


def on_cpu(value):
    if isinstance(value, torch.device):
        return torch.device("cpu")
    return relabelled(value, CPU) if isinstance(value, torch.Tensor) and not value.is_cpu else value


def compute(op, *arguments, **options):
    name = op.overloadpacket.__name__
    operations.append(name)
    given = [one for one in tree_leaves((arguments, options)) if isinstance(one, torch.Tensor)]
    if name not in ("copy_", "index") and any(one.is_cpu and one.dim() for one in given):
        raise RuntimeError(f"{op} expected all tensors to be on the same device")
    arguments, options = tree_map(on_cpu, (arguments, options))
    views = [one for one in tree_leaves((arguments, options)) if isinstance(one, torch.Tensor)]

    def back(value):
        if not isinstance(value, torch.Tensor):
            return value
        same = [own for own, view in zip(given, views, strict=True) if view is value]
        return same[0] if same and op._schema.is_mutable else relabelled(value, OTHER)

    return tree_map(back, op(*arguments, **options))


everything, aten = torch.library.Library("_", "IMPL"), torch.library.Library("aten", "IMPL")
everything.fallback(compute, "PrivateUse1")
# PyTorch would build the other operators from ones that resize their results, or that need the whole storage of a view.
for full_name in torch._C._dispatch_get_all_op_names():
    space, _, name = full_name.partition("::")
    packet, _, overload = name.partition(".")
    is_view = packet in ("t", "transpose", "slice", "select", "expand", "split_with_sizes", "unsqueeze", "squeeze")
    if space == "aten" and (
        is_view
        or packet in ("copy_", "sum", "mean", "abs", "arange", "linspace", "eye", "stack", "logical_not", "logsumexp")
        or torch._C._dispatch_has_kernel_for_dispatch_key(full_name, "CPU")
    ):
        op = getattr(getattr(torch.ops.aten, packet), overload or "default")
        aten.impl(name, lambda *arguments, op=op, **options: compute(op, *arguments, **options), "PrivateUse1")
