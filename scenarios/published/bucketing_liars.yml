# hcddl study scenarios/published/bucketing_liars.yml (MNIST in HCDDL_DATA)
# Figure 3 of Karimireddy, He, Jaggi: Byzantine-robust learning on heterogeneous datasets via bucketing (arXiv
# 2006.09365): 20 honest workers with non-IID data and 5 Byzantine workers with access to all data; momentum 0.9. A
# small CNN replaces theirs (see bucketing.yml), which the median needs to reach the published figures.
study: bucketing_liars
question: How much does bucketing help against Byzantine clients on non-IID data?

scenario:
  topology: flat(25)
  dataset: {name: mnist, normalise: [0.1307, 0.3081]}
  partition: by_class
  model:
    name: layers
    layers: [conv2d(6, 5), relu, max_pool(2), conv2d(16, 5), relu, max_pool(2), flatten, linear(120), relu, linear(classes)]
  training:
    rounds: 600
    batch_size: 32
    local: {steps: 1}
    optimizer: {learning_rate: 0.01, momentum: 0.9, persistent: true}
  tiers: {global: {policy: fedavg}}
  devices: {default: instant}
  attacks:
    - {attack: sign_flip, by: [worker21, worker22, worker23, worker24, worker25], samples: drawn}
  evaluation: {every: 0}

axes:
  attack:
    # In the authors' code, the first two attacks use no momentum.
    signs:
      attacks.0.attack: sign_flip
      training.nodes: {worker21: {optimizer: sgd(0.01)}, worker22: {optimizer: sgd(0.01)}, worker23: {optimizer: sgd(0.01)}, worker24: {optimizer: sgd(0.01)}, worker25: {optimizer: sgd(0.01)}}
    labels:
      attacks.0.attack: label_flip
      training.nodes: {worker21: {optimizer: sgd(0.01)}, worker22: {optimizer: sgd(0.01)}, worker23: {optimizer: sgd(0.01)}, worker24: {optimizer: sgd(0.01)}, worker25: {optimizer: sgd(0.01)}}
    mimic: {attacks.0.attack: mimic}
    inner product: {attacks.0.attack: inner_product(0.1)}
    a little: {attacks.0.attack: alie}
  tiers.global.aggregator:
    Krum: {name: krum, num_byzantine: 5, power: 4}
    median: median
    geometric median: {name: geometric_median, iterations: 8, smoothing: 0.001}
    centred clipping: {name: centred_clipping, radius: 1.0, iterations: 3}
    buckets, Krum: {name: bucketing, size: 2, then: {name: krum, num_byzantine: 5, power: 4}}
    buckets, median: {name: bucketing, size: 2, then: median}
    buckets, geometric median: {name: bucketing, size: 2, then: {name: geometric_median, iterations: 8, smoothing: 0.001}}
    buckets, centred clipping: {name: bucketing, size: 2, then: {name: centred_clipping, radius: 1.0, iterations: 3}}

seeds: {data: 1, init: 1, interleaving: 1}
