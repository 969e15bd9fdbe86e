"""Flower clients run on several threads at once."""

import gc
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import numpy as np
import pytest

pytest.importorskip("flwr", reason="Flower is not installed")

from flwr.app import Array

import hcddl.flower  # noqa: F401


def test_arrays_are_decoded_while_the_collector_switches_threads():
    array, others = Array(np.ones(2)), []

    def switch(phase, info):
        """Lets another thread decode while the main thread is inside the parser."""
        if threading.current_thread() is threading.main_thread() and sys._getframe(1).f_code.co_name == "parse":
            others.append(pool.submit(array.numpy))
            wait(others, timeout=0.01)

    thresholds = gc.get_threshold()
    with ThreadPoolExecutor(1) as pool:
        gc.set_threshold(1, 10**6, 10**6)
        gc.callbacks.append(switch)
        try:
            assert array.numpy().sum() == 2
        finally:
            gc.callbacks.remove(switch)
            gc.set_threshold(*thresholds)
    assert all(other.result().sum() == 2 for other in others)
