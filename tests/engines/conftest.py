import os

import pytest

pytest.register_assert_rewrite("cases")


@pytest.fixture(autouse=True)
def in_sandbox(tmp_path, monkeypatch):
    # The tests kill processes, so they must see only their own.
    assert os.getppid() == 1 and tmp_path.is_relative_to("/run/work"), "start pytest through ray.sh or slurm.sh"
    monkeypatch.chdir(tmp_path)
