name: Tag

on:
  push:
    tags: ["*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v4
      - run: make deb dist
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: dist

  image:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - run: make image
      - uses: actions/upload-artifact@v4
        with:
          name: image
          path: dist
