# This workflow has been checked by actionlint, and has never run.
name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

env:
  DEBIAN_FRONTEND: noninteractive
  CCACHE_DIR: /var/cache/ccache
  CCACHE_MAXSIZE: 3G
  GOSSAMER_DATA: /var/cache/data

jobs:
  # A cache is saved only by a job that succeeds, so this one does nothing else. If it fails, the others skip the
  # tests that need the data.
  data:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: debian:bookworm
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl perl zstd
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/cache@v6
        with:
          path: ${{ env.GOSSAMER_DATA }}
          key: data-${{ hashFiles('scripts/get_data.sh', 'scripts/cifar10_fifth.txt') }}
      - name: Fetch the data
        run: |
          for name in mnist cifar10_fifth heart shakespeare; do
            scripts/get_data.sh "$name" "$GOSSAMER_DATA/${name%_fifth}"
          done

  tests:
    needs: data
    if: ${{ !cancelled() && (github.event_name == 'push' || github.event_name == 'pull_request') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:bookworm
      # Some tests make network and mount namespaces, and kill processes whose children someone has to reap.
      options: --privileged --init --tmpfs /dev/shm:exec,size=8g
    steps:
      - name: Install git
        run: |
          apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl git zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the linters compare with an earlier commit
          persist-credentials: false
      - uses: actions/cache/restore@v6
        id: ccache
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ccache-
      - uses: actions/cache/restore@v6
        with:
          path: ${{ env.GOSSAMER_DATA }}
          key: data-${{ hashFiles('scripts/get_data.sh', 'scripts/cifar10_fifth.txt') }}
      - uses: ./.github/actions/toolchain
      - run: .ci/run
      # Also after a failed test, so that its fix need not compile everything again.
      - uses: actions/cache/save@v6
        if: ${{ !cancelled() }}
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ${{ steps.ccache.outputs.cache-primary-key }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: reports
          path: build/reports

  # The README's commands, as a user with sudo.
  ubuntu:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      CCACHE_DISABLE: "1"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: scripts/quickstart.sh
      - run: scripts/test.sh
      - name: Compile the mock GPU
        run: cmake --build --preset release --target torch_stand_in
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: reports-ubuntu
          path: build/reports

  wheel:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: debian:bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: scripts/build_wheel.sh dist
      - uses: actions/upload-artifact@v7
        with:
          name: wheel
          path: dist/*.whl
          if-no-files-found: error

  debian-package:
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: debian:bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: scripts/quickstart.sh
      - run: cpack --config build/release/CPackConfig.cmake -B dist
      - uses: actions/upload-artifact@v7
        with:
          name: debian-package
          path: dist/*.deb
          if-no-files-found: error

  draft-release:
    needs: [tests, ubuntu, wheel, debian-package]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: "{wheel,debian-package}"
          merge-multiple: true
          path: dist
      - name: Attach the packages
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 ||
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes "See CHANGELOG.md."
          gh release upload "$GITHUB_REF_NAME" dist/*.whl dist/*.deb --clobber

  publish-site:
    needs: tests
    if: >-
      github.event_name == 'push' && github.event.repository.has_pages &&
      github.ref == format('refs/heads/{0}', github.event.repository.default_branch)
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/build_docs.sh
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site
      - uses: actions/deploy-pages@v5
        id: deploy

  list-parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        run: |
          case $GITHUB_EVENT_NAME in
            push | pull_request) parts='["asan", "tsan", "fuzz", "cuda", "current"]' ;;
            *) parts=$(scripts/test.sh --parts | jq --compact-output --raw-input --null-input '[inputs]') ;;
          esac
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  part:
    needs: [data, list-parts]
    if: ${{ !cancelled() && needs.list-parts.result == 'success' }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list-parts.outputs.parts) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:bookworm
      options: --privileged --init --shm-size 2g --cgroupns host --volume /var/lib/docker
    env:
      PART: ${{ matrix.part }}
    steps:
      - name: Install git
        run: |
          apt-get update && apt-get install --yes --no-install-recommends ca-certificates curl git zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      # The parts only read the cache: one entry per part would push out that of the job "tests".
      - uses: actions/cache/restore@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ccache-
      # The runner's engine would not see the folders that these tests mount from inside this container.
      - name: Start a Docker engine
        if: contains('docker fresh-machine without-root', matrix.part) || startsWith(matrix.part, 'package')
        run: |
          apt-get install --yes --no-install-recommends apparmor docker.io docker-compose
          export DOCKER_HOST=unix:///run/test-engine.sock
          echo "DOCKER_HOST=$DOCKER_HOST" >>"$GITHUB_ENV"
          setsid dockerd --host "$DOCKER_HOST" >/var/log/dockerd.log 2>&1 &
          timeout 60 sh -c 'until docker info >/dev/null 2>&1; do sleep 1; done' || { cat /var/log/dockerd.log; exit 1; }
      - uses: ./.github/actions/toolchain
      - name: Install pip, which fetches nvcc
        if: matrix.part == 'cuda'
        run: apt-get install --yes --no-install-recommends python3-pip
      - uses: actions/cache/restore@v6
        with:
          path: ${{ env.GOSSAMER_DATA }}
          key: data-${{ hashFiles('scripts/get_data.sh', 'scripts/cifar10_fifth.txt') }}
      - run: scripts/test.sh --all "$PART"
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: reports-${{ matrix.part }}
          path: build/reports
