# Publishes a tag: the images and the release folder, each with signed provenance.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

env:
  # With a mirror set, the build takes the agent's Node.js from no other source.
  NODEJS_ORG_MIRROR: https://nodejs.org/dist

jobs:
  # A wrong tag or a failing build must stop the release before an image is pushed.
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: .ci/publish notes "$GITHUB_REF_NAME"
      - run: npm run release

  test:
    needs: check
    uses: ./.github/workflows/test.yml

  gate:
    needs: check
    uses: ./.github/workflows/gate.yml

  images:
    needs: [test, gate]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    strategy:
      matrix:
        target: [discovery, provisioner, cli, mock-node]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - id: image
        run: .ci/publish image "$GITHUB_REF_NAME" "ghcr.io/$GITHUB_REPOSITORY_OWNER" ${{ matrix.target }} >>"$GITHUB_OUTPUT"
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
          create-storage-record: false

  # This job is last, so that a release appears only when its images exist.
  files:
    needs: images
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: npm run release
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: release/*
      - run: .ci/publish files "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
