# Every change passes .ci/run. .ci/full runs weekly and on request.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      # The compiler of bench/drift/figures.csv.
      image: rust:1.95.0-bookworm
      # The lab creates network namespaces, and its killed processes need a parent that reaps them.
      options: --privileged --init
    env:
      # PyTorch's GPU libraries would take 4 of the runner's 14 GB.
      UV_TORCH_BACKEND: cpu
      # Outside `target`, which is cached.
      HCDDL_TEST_VENV: /tmp/python
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.event_name == 'push' }}
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: bash .ci/run
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: bash .ci/full

  oldest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The `rust-version` of Cargo.toml, which the README names too.
    container: rust:1.89-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: cargo build --locked --package hcddl --package hcddl-python
