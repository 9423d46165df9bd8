# Builds, tests and publishes the release of a tag: the downloads, the container image and the site.
# CONTRIBUTING.md lists the settings that the repository needs.
name: Release

on:
  push:
    tags: ["v*"]

defaults:
  run:
    shell: bash

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    permissions:
      actions: read
      contents: read

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
      pages: read
    container:
      image: debian:12
      options: --privileged --init --shm-size=4g
    env:
      CCACHE_DIR: /var/cache/lockd-ccache
      CCACHE_MAXSIZE: 1G
      LANG: C.UTF-8
    steps:
      # The static programs contain this system's OpenSSL and C library.
      - name: Upgrade the system, and install git
        run: |
          apt-get update
          DEBIAN_FRONTEND=noninteractive apt-get upgrade -y
          apt-get install -y --no-install-recommends bzip2 ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Check the tag
        run: |
          expected=v$(tools/release --version)
          if [[ $GITHUB_REF_NAME != "$expected" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but the version in CMakeLists.txt needs the tag $expected."
            exit 1
          fi
      - uses: actions/configure-pages@v6
        id: pages
      - name: Build the site
        run: |
          tools/install_packages site
          mkdocs build --strict
        env:
          SITE_URL: ${{ steps.pages.outputs.base_url }}/
          REPO_URL: ${{ github.server_url }}/${{ github.repository }}
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      # The cache of the default job. One that a tag saves would serve no other tag.
      - uses: actions/cache/restore@v5
        with:
          path: /var/cache/lockd-ccache
          key: ccache-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ccache-
      - run: .ci/run --full downloads debian
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: build/dist
          if-no-files-found: error
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site
          retention-days: 30

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      REPO_URL: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: build/dist
      - run: sha256sum --check SHA256SUMS
        working-directory: build/dist
      - name: Build the container image
        run: |
          for target in amd64:x86_64 arm64:aarch64; do
            buildah build --manifest lockd --platform "linux/${target%:*}" --build-arg "ARCH=${target#*:}" \
              --label "org.opencontainers.image.source=$REPO_URL" --file tools/package/Containerfile build/dist
          done
      # The release comes last, because that step cannot be repeated.
      - name: Publish the image and the downloads
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          buildah manifest push --all lockd "docker://$image"
          files=$REPO_URL/blob/$GITHUB_REF_NAME
          gh release create "$GITHUB_REF_NAME" build/dist/* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "lockd ${GITHUB_REF_NAME#v}" \
            --notes "See [how to install lockd]($files/docs/install.md) and [what has changed]($files/CHANGELOG.md). The container image is \`$image\`."

  site:
    needs: publish
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@v5
        id: deployment
