#!/usr/bin/env bash
# Runs ruff on every Python file that scripts/lint-python.exempt does not list, and mypy on those that are not tests.
set -euo pipefail
cd "$(dirname "$0")/.."
bin="${HCDDL_TEST_VENV:-target/python}/bin"

mapfile -t exempt < <(sed '/^#/d; /^$/d; s/^/:!/' scripts/lint-python.exempt)
list() { git -c core.quotePath=false ls-files --cached --others --exclude-standard -- '*.py' '*.pyi' "${exempt[@]}" "$@"; }
each() { xargs --no-run-if-empty --delimiter '\n' "$@"; }

list | each "$bin/ruff" check
list | each "$bin/ruff" format --check
# Exempt modules supply their types, but their own findings are not reported.
list ':!tests/' ':!python/tests/' |
    MYPYPATH=python each "$bin/mypy" --strict --follow-imports silent --cache-dir target/mypy
