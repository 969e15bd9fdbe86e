"""What a deployment ships for Python components. tests/lab/python.sh runs it on hosts."""

import importlib
import runpy
import subprocess
import sys
import zipfile

import pytest

import hcddl
from hcddl import _device_files, _device_modules, _devices

FOLD = "import hcddl\n@hcddl.fold\ndef {}(updates, weights, model):\n    return updates[0]\n"
SCENARIO = "topology: flat(1)\nmodel: softmax\ntraining: {rounds: 20}\ntiers: {global: {policy: sync, fold: %s}}\n"


@pytest.fixture
def write(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path / "it's a $home"))

    def write(name, text=""):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        importlib.invalidate_caches()

    return write


def test_only_imported_code_and_named_files_are_shipped(write):
    write("entry.py", "import json, numpy, absent, vendored\ndef later():\n    from nets.small import net")
    write("nets/small.py", "import shared, entry")
    write("vendored-1.dist-info/RECORD", "vendored.py,,")
    for name in ["shared.py", "vendored.py", "passwords.py", "nets/patients.csv", "conf/a/b.json", "conf/a/.env"]:
        write(name)
    assert sorted(_device_modules.sources(["entry"], ["conf/a"])) == [
        "conf/a/b.json",
        "entry.py",
        "nets/small.py",
        "shared.py",
    ]
    with pytest.raises(hcddl.HcddlError, match="no such file"):
        _device_modules.sources(["entry"], ["typo"])


def test_requirements_bring_their_includes_and_never_ask_an_index_for_hcddl(write, tmp_path):
    (tmp_path / "r.txt").write_text("-r more/base.txt  # shared\r\nHCDDL==0.2\r\nhcddl-addon \\\r\n>=1", "utf-16")
    write("more/base.txt", "torch\nhcddl @ file:///somewhere/hcddl.whl")
    found = _device_files.requirements("r.txt", [])
    assert (found["list-0.txt"], found["list-1.txt"]) == (b"torch", b"-r list-0.txt\nhcddl-addon >=1")
    assert found["requirements-0.txt"].startswith(b"-r list-1.txt\nnumpy")
    for line, why in [
        ("-e .", "base.txt:1: `-e .` is not on"),
        ("-r ../r.txt", "includes itself"),
        ("-c no", "cannot read"),
    ]:
        write("more/base.txt", line)
        with pytest.raises(hcddl.HcddlError, match=why):
            _device_files.requirements("r.txt", [])


def test_another_architecture_gets_the_package_from_its_wheel(tmp_path):
    wheel = tmp_path / f"hcddl-{hcddl.__version__}-cp310-abi3-linux_armv7l.whl"
    with zipfile.ZipFile(wheel, "w") as packed:
        for name in ["hcddl/_hcddl.abi3.so", "hcddl/devices/armv7/hcddl", "hcddl/../outside"]:
            packed.writestr(name, "arm")
    expected = {"hcddl/_hcddl.abi3.so": b"arm"}
    assert _device_files.package("armv7", _device_files.wheels([str(tmp_path)], "armv7"), None) == expected
    assert _device_files.package("armv7", [], str(tmp_path / "installed.whl")) == expected
    assert _device_files.package("riscv64", _device_files.wheels([str(wheel)], "riscv64"), str(wheel)) == {}
    with pytest.raises(hcddl.HcddlError, match="of that version"):
        _device_files.package("armv7", [tmp_path / "hcddl-0.0.1-cp310-abi3-linux_armv7l.whl"], None)


@pytest.mark.parametrize("interpreter, advice", [("/absent/python", "--python"), ("env/bin/python", "--wheel")])
def test_a_host_that_lacks_something_names_the_option(tmp_path, interpreter, advice):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path / "env"], check=True)
    options = {"interpreter": interpreter, "requirements": None, "wheels": [], "files": []}
    host = {"base": str(tmp_path), "architecture": "riscv64", "program": None, "is_local": False}
    script = _devices.setup(["json"], options, host, str(tmp_path))["script"]
    done = subprocess.run(
        ["sh", "-c", "unset PYTHONPATH\n" + script], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 1 and advice in done.stderr


@pytest.mark.parametrize(
    "record, source",
    [
        ('{"url": "file:///my%20code/python", "dir_info": {}}', "/my code/python"),
        ('{"url": "file:///repository", "vcs_info": {"commit_id": "abc"}}', "file:///repository#abc"),
        ('{"url": "file:///hcddl.whl", "archive_info": {}}', None),
    ],
)
def test_the_source_is_what_pip_installed_from(write, record, source):
    write("hcddl-1.dist-info/METADATA", "Name: hcddl")
    write("hcddl-1.dist-info/direct_url.json", record)
    assert _devices.installation()["source"] == source


@pytest.mark.slow
def test_the_api_deploys_components_of_modules_and_of_the_script(write):
    write("deployed_module.py", FOLD.format("of_module"))
    importlib.import_module("deployed_module")
    write("script.py", FOLD.format("of_script"))
    runpy.run_path("script.py", run_name="__main__")
    write("s.yml", SCENARIO % "of_module")
    hcddl.command("deploy", "s.yml", "--local", "--out", "run")
    assert hcddl.load("run").summary.weight_digest == hcddl.simulate("s.yml").summary.weight_digest
    write("s.yml", SCENARIO % "of_script")
    deployed = hcddl.deploy("s.yml", local=True, out="second", seed=4)
    assert deployed.summary.weight_digest == hcddl.simulate("s.yml", seed=4).summary.weight_digest
    shipped = _device_modules.sources(_device_modules.needed(SCENARIO % "of_script"), [])
    assert "deployed_module.py" in shipped and any(name.endswith(".pickle") for name in shipped)


@pytest.mark.parametrize(
    "line, index, free, expected",
    [
        ("torch==2.9", "index", 3, "torch-2.9+cpu"),
        ("torch", "index", 1, "for CPUs needs 2 GB"),
        ("timm", "absent", 3, "does not answer, needs 9 GB"),
        ("torch\nnvidia-cublas", "index", 3, "with CUDA needs 9 GB"),
    ],
)
def test_a_host_without_a_gpu_gets_the_cpu_build_if_it_fits(tmp_path, line, index, free, expected):
    for folder, version in [("index", "2.9+cpu"), ("pypi", "2.9")]:
        (page := tmp_path / folder / "torch").mkdir(parents=True)
        (page / "index.html").write_text(f'<a href="torch-{version}-py3-none-any.whl"></a>')
        with zipfile.ZipFile(page / f"torch-{version}-py3-none-any.whl", "w") as wheel:
            info = f"torch-{version}.dist-info"
            wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: torch\nVersion: {version}")
            wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0")
    (tmp_path / "list.txt").write_text(line)
    script = f"""venv={sys.prefix} cache=. HCDDL_TORCH_INDEX=file://$PWD/{index}; export PIP_CONFIG_FILE=/dev/null
        {hcddl._device_scripts._TORCH.replace("$venv.log", "log")}
        has_gpu() {{ false; }}; df() {{ echo; echo . . . {free << 20}; }}; fail() {{ echo "$*"; exit; }}
        choose_torch; $venv/bin/python -m pip install --isolated -I --dry-run -i file://$PWD/pypi $extra -r list.txt"""
    assert expected in subprocess.check_output(["sh", "-c", script], cwd=tmp_path, text=True)
