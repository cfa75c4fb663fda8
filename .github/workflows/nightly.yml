name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: echo "steps=$(PYTHONPATH=tools python3 -m runner.release --list)" >> "$GITHUB_OUTPUT"

  check:
    name: ${{ matrix.step }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12
      # Some steps boot systems under systemd-nspawn and qemu.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git make npm python3 python3-pip
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build the earlier releases.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26"
          cache: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Only the workflow for changes saves the cache; one for each step would exceed the quota.
      - uses: actions/cache/restore@v4
        with:
          path: ~/.cache/metastore
          key: build-${{ github.sha }}
          restore-keys: build-
      - run: make nightly ONLY=${{ matrix.step }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.step }}
          path: build/release-check

  macos:
    runs-on: macos-15
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - run: brew install make && gmake -s homebrew-packages | xargs brew install
      - run: python3 -m pip install --break-system-packages redis
      - run: curl -fsSLO https://www.lua.org/ftp/lua-5.1.5.tar.gz
      - run: git clone --depth 1 --branch v0.8.0 https://github.com/nmslib/hnswlib build/hnswlib
      - run: gmake test WERROR=0 LUA_SOURCE=lua-5.1.5.tar.gz HNSWLIB=build/hnswlib
