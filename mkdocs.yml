site_name: hcddl
site_description: Simulate and deploy federated learning and distributed training
site_dir: target/site
use_directory_urls: false
exclude_docs: requirements.txt
hooks: [scripts/mkdocs_hooks.py]

theme:
  name: material
  font: false # the site loads nothing from other hosts
  features: [content.code.copy, navigation.footer, search.highlight, toc.integrate]
extra_css: [site.css]

plugins:
  - search:
      separator: '[\s\-,:;.!?=(){}\[\]"/]+' # so that `batch_size` finds `training.batch_size`

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}

validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Home: index.md
  - Install: install.md
  - Tutorial: tutorial.md
  - actors.md
  - How-to guides:
      - Simulate:
          - how-to/write-a-scenario.md
          - how-to/model-a-network.md
          - how-to/watch-training.md
          - how-to/trace-a-run.md
      - Write an algorithm:
          - how-to/write-a-policy.md
          - how-to/use-python.md
      - Test:
          - how-to/write-tests.md
          - how-to/inject-faults.md
          - how-to/explore-interleavings.md
      - Study:
          - how-to/run-a-study.md
          - how-to/run-a-study-on-a-cluster.md
          - how-to/tune-a-scenario.md
          - how-to/track-experiments.md
      - Deploy:
          - how-to/deploy-to-devices.md
          - how-to/calibrate-a-simulation.md
          - how-to/federate-organisations.md
          - how-to/train-with-privacy.md
      - Bring your code:
          - how-to/train-a-pytorch-model.md
          - how-to/run-flower-clients.md
          - how-to/import-a-configuration.md
      - Applications:
          - how-to/train-on-a-table.md
          - how-to/train-on-sensor-logs.md
          - how-to/use-your-data.md
          - how-to/train-across-sites.md
          - how-to/fine-tune-a-pretrained-model.md
          - how-to/fine-tune-a-model.md
          - how-to/evaluate-a-model.md
          - how-to/use-a-trained-model.md
  - Concepts:
      - figures.md
      - reproducibility.md
      - deployment.md
      - reports.md
      - security.md
      - limits.md
      - glossary.md
  - Algorithms:
      - Synchronous policies: algorithms/synchronous.md
      - Asynchronous policies: algorithms/asynchronous.md
      - Hierarchical training: algorithms/hierarchical.md
      - Published algorithms in Python: algorithms/published.md
      - Client selection: algorithms/client-selection.md
      - Byzantine robustness: algorithms/robustness.md
      - Privacy: algorithms/privacy.md
      - Compression: algorithms/compression.md
      - Split and vertical learning: algorithms/split-learning.md
      - Parameter servers: algorithms/parameter-servers.md
      - All-reduce: algorithms/all-reduce.md
      - Decentralised learning: decentralised.md
      - Differences from Flower and papers: algorithms/differences.md
  - Reference:
      - Commands: commands.md
      - Scenario keys: scenario-keys.md
      - study-keys.md
      - Algorithms and components: algorithms.md
      - component-options.md
      - Which settings work together: compatibility.md
      - Python: python-reference.md
      - The policy interface: policy-interface.md
      - pretrained.md
      - inventories.md
      - downloads.md
      - Output files: output-files.md
      - Formats and compatibility: formats.md
      - Changelog: project/CHANGELOG.md
      - Security policy: project/SECURITY.md
  - Measurements:
      - benchmark.md
      - studies.md
      - published-results.md
      - fidelity.md
      - performance.md
  - troubleshooting.md
