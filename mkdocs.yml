# The manual as a site: scripts/build_docs.sh. Every page in docs/ needs a line under `nav`.
site_name: Gossamer
site_description: Federated and distributed deep-learning training
site_dir: build/site
use_directory_urls: false  # the pages also open from a disk

theme:
  name: material
  font: false  # no requests to other hosts
  icon:
    logo: material/graph-outline
  features:
    - content.code.copy
    - navigation.footer
    - navigation.tabs
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
extra_css: [site.css]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # GitHub's anchors

hooks:
  - scripts/manual/references.py
  - scripts/manual/repository.py
  - scripts/manual/ranking.py

plugins:
  - search:
      separator: '[\s\-_.,:;=/()\[\]"]+'
  - offline  # search without a web server
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            allow_inspection: false  # reads the source, and imports nothing
            docstring_section_style: list
            filters: ["!^_"]
            heading_level: 3
            members_order: source
            separate_signature: true
            show_labels: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false

extra:
  generator: false
  polyfills: [iframe-worker.js]
  # For scripts/manual/ranking.py: words that lead to a page first, and weights of pages.
  search_terms:
    algorithms.md: [EASGD, FedAvg, FedProx, SCAFFOLD]
    cuda.md: [CPU]
    data_parallel.md: [DDP]
    monitoring.md: [dashboard]
    peers.md: [allreduce]
    resuming.md: [checkpoint]
    sync_modes.md: [straggler]
  search_boosts:
    internals/*: 0.5
    repository/*: 0.3
    c_api.md: 0.3
    glossary.md: 0.5

nav:
  - Get started:
      - Overview: index.md
      - install.md
      - libtorch.md
      - pytorch.md
      - hospitals.md
      - two_machines.md
      - comparison.md
      - Examples: repository/examples/python/README.md
      - contents.md
  - Python guides:
      - python_simulation.md
      - python.md
      - strategies.md
      - paper.md
      - questions.md
      - large_models.md
      - frameworks.md
      - flower.md
      - data_parallel.md
      - trainers.md
      - pipelines.md
  - CLI guides:
      - Running:
          - cluster.md
          - fleet.md
          - devices.md
          - experiments.md
          - monitoring.md
          - troubleshooting.md
          - resuming.md
          - cuda.md
      - Data and models:
          - tables.md
          - arrays.md
          - images.md
          - large_data.md
          - published_data.md
          - modules.md
          - model_file.md
          - metrics.md
          - exact_regression.md
      - Small devices:
          - small_models.md
          - export.md
          - split_learning.md
  - C and C++:
      - library.md
      - c_interface.md
  - Privacy and security:
      - privacy_guarantees.md
      - privacy_limits.md
      - dp_sgd.md
      - private_loops.md
      - secure_aggregation.md
      - security.md
      - joining.md
      - sites.md
      - audit.md
      - bad_clients.md
      - Security policy: repository/SECURITY.md
  - Methods:
      - choosing.md
      - algorithms.md
      - non_iid.md
      - sync_modes.md
      - compression.md
      - peers.md
      - shards.md
      - trees.md
      - simulation.md
      - glossary.md
  - Results:
      - results.md
      - speed.md
      - Tables and claims: repository/experiments/results/README.md
  - Reference:
      - python_api.md
      - commands.md
      - reference.md
      - combinations.md
      - c_api.md
      - stored_data.md
      - Changelog: repository/CHANGELOG.md
  - Internals:
      - architecture.md
      - Contributing: repository/CONTRIBUTING.md
      - internals/add_a_method.md
      - internals/wire_format.md
      - internals/threading.md
      - internals/local_training.md
      - internals/copies.md
      - internals/memberships.md
      - internals/privacy_accounting.md
      - internals/distributed_noise.md
      - internals/secure_sum.md
      - internals/benchmarks.md
