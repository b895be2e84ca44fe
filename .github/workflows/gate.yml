# Runs the gate for each pull request. The nightly and release workflows call it too.
name: Gate

on:
  pull_request:
  workflow_call:
    inputs:
      arguments:
        description: The arguments of .ci/run
        type: string
        default: ""

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    # .ci/run has shorter timeouts of its own, which leave time to print the results.
    timeout-minutes: 200
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade test builds the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - name: Let the tests run the checkout's programs as other users
        run: chmod o+x "$HOME"
      - run: sudo env "PATH=$PATH" .ci/run ${{ inputs.arguments }}
