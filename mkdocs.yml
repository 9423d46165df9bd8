# The manual as a site. `tools/install_packages site && mkdocs build --strict` writes it to build/site.
site_name: lockd
site_description: A distributed lock service with fencing tokens
site_url: !ENV [SITE_URL, ""]
repo_url: !ENV [REPO_URL, ""]
edit_uri: ""
site_dir: build/site
use_directory_urls: false # so that the pages also work from a folder
hooks: [tools/site/hooks.py]

theme:
  name: material
  font: false # The site loads nothing from other hosts.
  icon: {logo: material/lock}
  favicon: site/icon.svg
  palette: {primary: blue grey, accent: blue}
  features: [navigation.tabs, navigation.top, search.highlight, toc.integrate]
extra_css: [site/manual.css]

markdown_extensions:
  - tables
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}

nav:
  - Home: index.md
  - Start:
      - Overview: overview.md # README.md
      - Installing: install.md
      - tutorial.md
      - Comparison: comparison.md
      - Migrating: migrating.md
  - Concepts:
      - concepts.md
      - Modes and queues: modes-and-queues.md
      - times.md
      - fencing.md
      - known-limits.md
      - glossary.md
  - The shell:
      - lockctl: lockctl.md
      - Scheduled jobs: scheduled-jobs.md
      - recipes.md
  - Clients:
      - Rules of all clients: clients.md
      - stopping.md
      - C: c.md
      - C++: cpp.md
      - members-and-shards.md
      - Go: go.md
      - Java: java.md
      - Node.js: javascript.md
      - Python: python.md
      - HTTP: http.md
  - Operations:
      - operations/deployment.md
      - reference/containers.md
      - operations/certificates.md
      - operations/security.md
      - operations/monitoring.md
      - operations/web-ui.md
      - operations/backups.md
      - operations/members.md
      - operations/upgrades.md
      - operations/sizing.md
      - operations/load-test.md
      - operations/quotas.md
      - operations/several-clusters.md
      - operations/troubleshooting.md
  - Reference:
      - reference/lockd.md
      - reference/lockctl.md
      - reference/lockbench.md
      - reference/variables.md
      - reference/exit-statuses.md
      - reference/metrics.md
      - reference/limits.md
      - reference/capacity.md
      - C++ classes and headers: cpp-reference/files.html
      - reference/figures.md
      - Changelog: CHANGELOG.md
      - Reporting a vulnerability: SECURITY.md
  - For contributors:
      - internals/index.md
      - Contributing: CONTRIBUTING.md
      - The server:
          - internals/architecture.md
          - internals/words.md
          - internals/raft.md
          - internals/storage.md
          - internals/state.md
          - internals/costs.md
      - Writing a client:
          - reference/protocol.md
          - internals/once.md
          - internals/conformance.md
      - Evidence:
          - internals/simulator.md
          - internals/model.md
          - internals/benchmarking.md
      - internals/releasing.md
