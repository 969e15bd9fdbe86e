"""Runs user code reproducibly: under seeded global generators, and in worker processes when calls overlap."""

from __future__ import annotations

import contextlib
import hashlib
import importlib
import io
import os
import pickle
import random
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import traceback
import warnings
import weakref
from collections.abc import Callable, Iterator
from types import CodeType
from typing import Any

import numpy as np

from . import _abandon
from ._errors import HcddlError, HcddlWarning
from ._script_seeds import unnoted

# The global generators are shared by all threads, so a process runs one job at a time.
_generators = threading.RLock()
# In place of a traceback, it marks a message of a call that goes on.
_UNFINISHED = ""
# Abandons a worker's job. A process that has not yet set up its handler ignores this signal.
_ABANDON, _POLL_MS = signal.SIGURG, 100
_SPAWNED = "import sys; sys.path[:] = sys.argv[2:]; from hcddl._jobs import _spawned; _spawned(int(sys.argv[1]))"


class SecretSeed(int):
    """Stands for the operating system's randomness, which a job gets in place of a seed."""


def seed_of(*name: int | str) -> int:
    """A 63-bit seed that depends only on the name. It is secret if a part of the name is."""
    seed = int.from_bytes(hashlib.blake2b(repr(name).encode(), digest_size=8).digest(), "little") >> 1
    return SecretSeed(seed) if any(isinstance(part, SecretSeed) for part in name) else seed


def _torch_generators() -> list[Any]:
    # `torch.manual_seed` records a stack trace for each uninitialised backend, which takes longer than a small step.
    torch: Any = sys.modules.get("torch")
    if not hasattr(torch, "default_generator"):
        return []
    return [torch.default_generator, *torch.cuda.default_generators]


def _key_secretly() -> None:
    random.seed()
    np.random.seed(np.frombuffer(os.urandom(64), np.uint32))
    for generator in _torch_generators():
        generator.manual_seed(int.from_bytes(os.urandom(8), "little"))
        # The CPU generator keeps 32 bits of a seed, which can be searched. So its 624 words are replaced too.
        if generator.device.type == "cpu":
            state = generator.get_state()
            state.numpy()[24 : 24 + 8 * 624].view(np.uint64)[:] = np.frombuffer(os.urandom(4 * 624), np.uint32)
            generator.set_state(state)


def _seed(seed: int) -> None:
    if isinstance(seed, SecretSeed):
        _key_secretly()
        return
    random.seed(seed)
    # NumPy and PyTorch use the same algorithm, so equal seeds would correlate their draws.
    np.random.seed(random.getrandbits(32))
    for generator in _torch_generators():
        generator.manual_seed(seed % 2**63)


@contextlib.contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seeds `random`, NumPy and PyTorch, and restores their states afterwards. Other threads wait for their turn."""
    with _generators, unnoted():
        of_python = random.getstate()
        of_numpy: Any = np.random.get_state(legacy=False)
        of_torch = [(generator, generator.get_state()) for generator in _torch_generators()]
        _seed(seed)
        try:
            yield
        finally:
            random.setstate(of_python)
            np.random.set_state(of_numpy)
            for generator, state in of_torch:
                generator.set_state(state)


class _Channel:
    """Pickles over a socket. Arrays travel outside the pickle, which saves two copies."""

    def __init__(self, end: socket.socket) -> None:
        end.settimeout(None)
        end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 22)
        self._socket = end

    def send(self, value: Any) -> None:
        buffers: list[pickle.PickleBuffer] = []
        body = pickle.dumps(value, protocol=5, buffer_callback=buffers.append)
        sizes = [len(body), *(buffer.raw().nbytes for buffer in buffers)]
        self._socket.sendall(struct.pack(f"{len(sizes) + 1}Q", len(sizes), *sizes) + body)
        for buffer in buffers:
            self._socket.sendall(buffer.raw())

    def receive(self) -> Any:
        (count,) = struct.unpack("Q", self._read(8))
        body, *buffers = [self._read(size) for size in struct.unpack(f"{count}Q", self._read(8 * count))]
        return pickle.loads(body, buffers=buffers)

    def _read(self, size: int) -> memoryview:
        data = np.empty(size, np.uint8).data
        while size:
            if not (count := self._socket.recv_into(data[-size:], size, socket.MSG_WAITALL)):
                raise EOFError
            size -= count
        return data

    def has_message(self) -> bool:
        """Waits a moment for one."""
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(_POLL_MS))

    def close(self) -> None:
        self._socket.close()


class WorkerError(Exception):
    """The traceback in a worker process, attached as the cause of its exception."""


def _portable(error: BaseException) -> Any:
    try:
        return pickle.loads(pickle.dumps(error))
    except Exception:  # noqa: BLE001 (pickling runs user code)
        return HcddlError(f"{type(error).__name__}: {error}")


def _flush() -> None:
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(AttributeError, OSError, ValueError):
            stream.flush()


class Parent:
    """Lets a call in a worker process talk to its caller."""

    channel: _Channel

    @classmethod
    def send(cls, message: Any) -> None:
        cls.channel.send((message, _UNFINISHED))

    @classmethod
    def receive(cls) -> Any:
        return cls.channel.receive()

    @classmethod
    def ask(cls, question: Any) -> Any:
        cls.send(question)
        return cls.receive()


def _serve(channel: _Channel, handler: Callable[..., Any]) -> None:
    """Answers calls until the parent has gone."""
    Parent.channel = channel
    # Ctrl-C reaches the whole process group, but the parent decides which jobs it still needs.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    signals: list[int] = []
    signal.signal(_ABANDON, lambda number, _: signals.append(number))
    with contextlib.suppress(EOFError, OSError), _abandon.when(lambda: bool(signals)):
        while True:
            seed, arguments = channel.receive()
            signals.clear()
            try:
                _seed(seed)
                result = handler(*arguments)
                _flush()
                channel.send((result, None))
            except BaseException as error:  # noqa: BLE001 (the parent raises it)
                _flush()
                channel.send((_portable(error), traceback.format_exc()))


def _spawned(descriptor: int) -> None:
    channel = _Channel(socket.socket(fileno=descriptor))
    _serve(channel, pickle.loads(channel.receive()))


def _can_fork() -> bool:
    # With a GPU present, autograd starts threads that a forked process lacks.
    torch = sys.modules.get("torch")
    return sys.platform == "linux" and not (torch and getattr(torch, "accelerator", torch.cuda).device_count())


def by_value(thing: Any) -> bytes:
    """As `cloudpickle.dumps`, but code keeps the name of its file, which a traceback needs."""
    base = importlib.import_module("cloudpickle").Pickler

    def reduce(code: CodeType) -> tuple[Any, ...]:
        return _code_in_file, (code.co_filename, *base.dispatch_table[CodeType](code))

    pickler = type("Pickler", (base,), {"dispatch_table": {**base.dispatch_table, CodeType: reduce}})
    pickler(file := io.BytesIO()).dump(thing)
    return file.getvalue()


def _code_in_file(name: str, make: Callable[..., CodeType], arguments: tuple[Any, ...]) -> CodeType:
    return make(*arguments).replace(co_filename=name)


def _reopen_streams() -> None:
    """A thread that was printing during the fork would hold its stream's lock for ever."""
    for name in ("stdout", "stderr"):
        if (old := getattr(sys, name)) and old is getattr(sys, f"__{name}__"):
            setattr(sys, name, os.fdopen(old.fileno(), "w", 1, old.encoding, old.errors, closefd=False))


def _fork(handler: Callable[..., Any], ours: socket.socket, theirs: socket.socket) -> int:
    _flush()
    with warnings.catch_warnings():
        # Python and JAX warn about other threads. None of them is inside a job, since the caller holds the lock.
        warnings.filterwarnings("ignore", message=r".*fork\(\)")
        pid = os.fork()
    if pid:
        return pid
    try:
        _generators.release()
        ours.close()
        _reopen_streams()
        if torch := sys.modules.get("torch"):
            # OpenMP's threads do not survive a fork.
            torch.set_num_threads(1)
        _serve(_Channel(theirs), handler)
    finally:
        os._exit(0)


class Process:
    """A worker process: a fork if it is given the handler, and a new interpreter if it is given its pickle."""

    def __init__(self, handler: Callable[..., Any] | bytes) -> None:
        self._parent = os.getpid()
        self._interpreter: subprocess.Popen[bytes] | None = None
        self._exit_code: int | None = None
        # No other fork may inherit the worker's end, or its death would go unnoticed.
        with _generators:
            ours, theirs = socket.socketpair()
            with theirs:
                if isinstance(handler, bytes):
                    command = [sys.executable, "-c", _SPAWNED, str(theirs.fileno()), *sys.path]
                    self._interpreter = subprocess.Popen(command, pass_fds=[theirs.fileno()], start_new_session=True)
                    self._pid = self._interpreter.pid
                else:
                    self._pid = _fork(handler, ours, theirs)
        self._channel = _Channel(ours)
        if self._interpreter:
            self._channel.send(handler)

    def __call__(self, seed: int, *arguments: Any, answer: Any = None) -> Any:
        """Calls the handler. `answer` serves its `Parent.ask`."""
        self.send((seed, arguments))
        while (received := self._next())[1] == _UNFINISHED:
            self.send(answer(received[0]))
        return received[0]

    def send(self, message: Any) -> None:
        # The next `receive` reports a process that has died.
        with contextlib.suppress(OSError):
            self._channel.send(message)

    def receive(self) -> Any:
        """The next message of the running call, or its result."""
        return self._next()[0]

    def _next(self) -> tuple[Any, str | None]:
        try:
            while not self._channel.has_message():
                if not _abandon.is_wanted():
                    os.kill(self._pid, _ABANDON)
            result, trace = self._channel.receive()
        except _abandon.Abandoned:
            self.close()
            raise
        except (EOFError, OSError, ValueError):
            self.close()
            raise HcddlError(
                f"a worker process ended with exit code {self._exit_code}, perhaps for lack of memory; "
                "`threads=1` runs fewer at once"
            ) from None
        if trace:
            raise result from WorkerError(trace)
        return result, trace

    def close(self) -> None:
        if self._exit_code is not None or os.getpid() != self._parent:
            return
        self._exit_code = -signal.SIGKILL
        with contextlib.suppress(ProcessLookupError, ChildProcessError):
            os.kill(self._pid, signal.SIGKILL)
            if self._interpreter:
                self._exit_code = self._interpreter.wait()
            else:
                self._exit_code = os.waitstatus_to_exitcode(os.waitpid(self._pid, 0)[1])
        self._channel.close()


def new_process(handler: Callable[..., Any], fork: bool) -> Process:
    """`fork` says whether the handler survives a fork."""
    with _generators:
        given = handler if fork and _can_fork() else by_value(handler)
    return Process(given)


def try_process(handler: Callable[..., Any], fork: bool) -> Process | None:
    try:
        return new_process(handler, fork)
    except Exception as error:  # noqa: BLE001 (pickling runs user code)
        message = f"clients run one at a time, because no worker process could be started: {error}"
        warnings.warn(message, HcddlWarning, stacklevel=3)
        return None


def _close(processes: list[Process]) -> None:
    for process in processes:
        process.close()


def _is_process_idle() -> bool:
    if is_idle := _generators.acquire(blocking=False):
        _generators.release()
    return is_idle


class Workers:
    """Runs calls of a handler under seeded generators. Its results must depend only on its arguments.

    Args:
        handler: The function to call.
        count: The maximum number of processes; 1 for this process alone. By default calls run here until two overlap,
            and from then on in as many processes as there are concurrent calls.
        fork: Whether the handler survives a fork. Forks start at once and share its memory.
    """

    def __init__(self, handler: Callable[..., Any], count: int | None = None, fork: bool = True) -> None:
        def local(seed: int, *arguments: Any) -> Any:
            with seeded(seed):
                return handler(*arguments)

        self._handler, self._count, self._forks = handler, count, fork
        self._local, self._local_turn = local, threading.Lock()
        self._free = threading.Semaphore(count) if count and count > 1 else None
        self._is_parallel = self._free is not None
        self._idle: list[Callable[..., Any]] = []
        self._last: dict[int, Callable[..., Any]] = {}
        self._processes: list[Process] = []
        self.close = weakref.finalize(self, _close, self._processes)

    def call(self, seed: int, *arguments: Any) -> Any:
        """Calls the handler and waits for its result."""
        worker = self.acquire()
        try:
            return worker(seed, *arguments)
        finally:
            self.release(worker)

    def stay_here(self) -> bool:
        """Runs all later calls in this process. Returns whether others were started."""
        self._count = 1
        return bool(self._processes)

    def acquire(self) -> Callable[..., Any]:
        """Reserves a worker for consecutive calls, which take the arguments of `call`."""
        if self._free:
            self._free.acquire()
        if self._count != 1:
            if not self._is_parallel and _is_process_idle() and self._local_turn.acquire(blocking=False):
                return self._local
            self._is_parallel = True
            # The worker of this thread's last call has its client's data at hand.
            with contextlib.suppress(KeyError, ValueError):
                self._idle.remove(last := self._last[threading.get_ident()])
                return last
            with contextlib.suppress(IndexError):
                return self._idle.pop()
            if process := self._start():
                return process
        self._local_turn.acquire()
        return self._local

    def release(self, worker: Callable[..., Any]) -> None:
        """Ends a reservation."""
        if worker is self._local:
            self._local_turn.release()
        elif getattr(worker, "_exit_code", None) is None:
            self._last[threading.get_ident()] = worker
            self._idle.append(worker)
        if self._free:
            self._free.release()

    def _start(self) -> Process | None:
        if process := try_process(self._handler, self._forks):
            self._processes.append(process)
        else:
            self._count = 1
        return process
