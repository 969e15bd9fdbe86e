"""Worker processes, forked and spawned."""

import os
import random
import threading

import numpy as np
import pytest

import hcddl
from hcddl._jobs import Workers


@pytest.mark.parametrize("fork", [True, False])
def test_a_worker_draws_and_raises_as_this_process_does(fork):
    def handler(size):
        return os.getpid(), np.random.rand(size) + random.random()

    workers = Workers(handler, 2, fork)
    pid, values = workers.call(7, 1_000_000)
    np.testing.assert_array_equal(values, Workers(handler, 1).call(7, 1_000_000)[1])
    with pytest.raises(ValueError, match="negative") as raised:
        workers.call(7, -1)
    assert "in handler" in str(raised.value.__cause__)
    workers.close()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


def test_a_dead_worker_is_an_error():
    with pytest.raises(hcddl.HcddlError, match="exit code 3"):
        Workers(os._exit, 2).call(0, 3)


def test_what_cannot_be_pickled_runs_here():
    with pytest.warns(hcddl.HcddlWarning, match="one at a time"):
        assert Workers(threading.Lock().locked, 2, fork=False).call(0) is False
