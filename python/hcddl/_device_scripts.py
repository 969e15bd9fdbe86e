"""Shell scripts that install Python components on a host. Each prints the path of a launcher that starts hcddl.

Everything in the cache is named by its content, so a new run never changes the files of an older one.
"""

from __future__ import annotations

import shlex

CACHE = "python-cache"

# `-c` puts the working directory first on the path, where it would shadow what was shipped.
_IMPORT = "import sys; sys.path = [p for p in sys.path if p]; from hcddl.__main__ import _run"

_COMMON = r"""
set -eu
umask 077
fail() { printf '%s\n' "$*" >&2; exit 1; }
digest() { { sha256sum 2>/dev/null || shasum -a 256; } | cut -c1-16; }
quote() { printf "'%s'" "$(printf '%s\n' "$1" | sed "s/'/'\\\\''/g")"; }
unpack() {
    [ -n "$1" ] && [ ! -d "$cache/$1" ] || return 0
    rm -rf "$cache/$1.part"
    mkdir "$cache/$1.part"
    tar -xmf "$cache/$1.tar" -C "$cache/$1.part"
    mv "$cache/$1.part" "$cache/$1"
}
write_launcher() {
    text="export HCDDL_PROGRAM=\"\$0\" HCDDL_PYTHON=$(quote "$modules") $1; exec $2 \"\$@\""
    launcher=$cache/hcddl-$(printf %s "$text" | digest)
    printf '#!/bin/sh\n%s\n' "$text" >"$launcher.$$"
    chmod 700 "$launcher.$$"
    mv "$launcher.$$" "$launcher"
}
mkdir -p "$cache"
# pip may outlive a controller that was interrupted.
exec 9>"$cache/lock"
flock 9 2>/dev/null || true
"""

_INSTALLED = r"""
unpack "$code"
write_launcher "HCDDL_SHIPPED=$(quote "$cache/$code")" "$(quote "$program")"
# On a noexec file system, the installed program has to set its own environment.
[ -x "$launcher" ] || launcher=$program
printf '%s\n' "$launcher"
"""

# PyPI's PyTorch depends on CUDA's libraries, also on ARM. pip prefers `2.9+cpu` of another index to its `2.9`.
_TORCH = r"""
listed() { grep -Eiq "$1" ./*.txt; }
has_gpu() { [ -e /dev/nvidiactl ] || [ -e /dev/dxg ] || [ -e /etc/nv_tegra_release ]; }
choose_torch() {
    needs='torch[a-z_-]*|pytorch[a-z_-]*|timm|peft|accelerate|lightning|opacus|sentence.transformers'
    listed "^($needs)([^a-z0-9_-]|\$)|\[.*torch.*\]" || return 0
    index=${HCDDL_TORCH_INDEX:-https://download.pytorch.org/whl/cpu} gigabytes=9
    if has_gpu || listed '^nvidia|/whl/cu|\+cu'; then
        build="with CUDA"
    elif listed '^(-i|--(extra-)?index-url|--no-index)|--hash' || ls ./torch-*.whl >/dev/null 2>&1; then
        build="as your list names it" gigabytes=1
    elif "$venv/bin/python" -m pip index versions torch --isolated --retries 1 -i "$index" >>"$venv.log" 2>&1; then
        build="for CPUs" gigabytes=2 extra=--extra-index-url=$index
    else
        build="with CUDA, since the index of its CPU builds does not answer,"
    fi
    free=$(df -Pk "$cache" | awk 'NR == 2 { print int($4 / 1024) }')
    [ "${free:-99999}" -ge $((gigabytes * 1024)) ] ||
        fail "PyTorch $build needs $gigabytes GB in \`$cache\`, and $free MB are free;" \
            "free some space, pass a CPU build with --wheel, or name an environment's interpreter with --python"
}
"""

_ENVIRONMENT = r"""
# A device that has joined with pip's `hcddl` names the interpreter of that environment.
python=${python:-${HCDDL_INTERPRETER:-python3}}
case $python in "~/"*) python=$HOME/${python#??} ;; esac
command -v "$python" >/dev/null || fail "\`$python\` is not installed there; install Python, or name it with --python"
"$python" -Ic 'import sys; sys.exit(sys.version_info < (3, 10))' ||
    fail "\`$python\` is $("$python" -V 2>&1), and hcddl needs 3.10 or later; name another with --python"
python=$("$python" -Ic 'import sys; print(sys.executable)')
for archive in "$code" "$package" "$requirements"; do unpack "$archive"; done
cd "$cache/$requirements"
if [ -n "$requirements" ]; then
    unset PYTHONPATH
    venv=$cache/venv-$({ echo "$requirements $python"; "$python" -VV; } | digest)
    if [ ! -f "$venv/ready" ]; then
        "$python" -m venv --clear "$venv" >"$venv.log" 2>&1 ||
            fail "no virtual environment can be created (Debian needs python3-venv): $(tail -n 8 "$venv.log")"
        extra=
        choose_torch
        # /tmp may be in memory, and too small for PyTorch.
        for list in requirements-*.txt; do
            TMPDIR=$venv "$venv/bin/python" -m pip install --no-input --disable-pip-version-check --find-links . \
                ${extra:+"$extra"} -r "$list" >>"$venv.log" 2>&1 ||
                fail "pip failed; \`$venv.log\` ends with: $(tail -n 8 "$venv.log")"
        done
        : >"$venv/ready"
    fi
    python=$venv/bin/python
fi
imports() { PYTHONPATH=$1 "$python" -c "$import" 2>&1; }
path=$cache/$code${PYTHONPATH:+:$PYTHONPATH}
if [ -n "$package" ] && problem=$(imports "$cache/$package:$path"); then
    path=$cache/$package:$path
elif ! without=$(imports "$path"); then
    problem=$(printf '%s\n' "${problem:-$without}" | tail -n 1)
    case $problem in
        *numpy* | *pyarrow*) missing="pass --requirements FILE, or name an environment's interpreter with --python" ;;
    esac
    fail "\`$python\` cannot import hcddl ($problem); $missing"
fi
"""

_LAUNCH = r"""
exported="PYTHONPATH=$(quote "$path")"
[ -z "$folder" ] || exported="$exported HCDDL_WORKDIR=$(quote "$folder")"
write_launcher "$exported" "$(quote "$python") -c $(quote "$import; sys.exit(_run())")"
printf '%s\n' "$launcher"
"""


def _script(body: str, variables: dict[str, str]) -> str:
    lines = [f"{name}={shlex.quote(value)}" for name, value in {"folder": "", **variables, "import": _IMPORT}.items()]
    return "\n".join(lines) + _COMMON + body


def local(**variables: str) -> str:
    """For the controller's own environment."""
    return _script(_LAUNCH, variables)


def installed(**variables: str) -> str:
    """For a host with `hcddl_program`, which gets only the user's modules."""
    return _script(_INSTALLED, variables)


def shipped(**variables: str) -> str:
    """For a host that has only an interpreter."""
    return _script(_TORCH + _ENVIRONMENT + _LAUNCH, variables)
