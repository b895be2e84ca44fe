# Runs every test once a day, including those that the gate leaves out.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    uses: ./.github/workflows/gate.yml
    with:
      arguments: --all
