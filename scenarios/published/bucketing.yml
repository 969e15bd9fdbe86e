# hcddl study scenarios/published/bucketing.yml (MNIST in HCDDL_DATA)
# Table 1 of Karimireddy, He, Jaggi: Byzantine-robust learning on heterogeneous datasets via bucketing (arXiv
# 2006.09365): 24 honest workers, long-tailed MNIST with a class ratio of 500, and aggregators as in the authors'
# code. That code reports 2,250 rounds as 4,500, because its workers run out of samples after 15 of an epoch's 30
# rounds. A small CNN replaces their much slower one, which has no ReLU after its second convolution (and whose first
# dropout drops whole channels):
# --set 'model.layers=[conv2d(32, 3), relu, conv2d(64, 3), max_pool(2), dropout(0.25), flatten, linear(128), relu, dropout(0.5), linear(classes)]'
study: bucketing
question: What do robust aggregators cost without an attack, on IID and non-IID data?

scenario:
  topology: flat(24)
  dataset: {name: mnist, normalise: [0.1307, 0.3081], long_tail: 500}
  model:
    name: layers
    layers: [conv2d(6, 5), relu, max_pool(2), conv2d(16, 5), relu, max_pool(2), flatten, linear(120), relu, linear(classes)]
  training: {rounds: 2250, batch_size: 32}
  tiers: {global: {policy: sync, optimizer: sgd(0.01)}}
  devices: {default: instant}
  evaluation: {every: 0}

axes:
  tiers.global.aggregator:
    mean: mean
    Krum: {name: krum, num_byzantine: 0, power: 4}
    median: median
    geometric median: {name: geometric_median, iterations: 8, smoothing: 0.1}
    centred clipping: {name: centred_clipping, radius: 10.0, iterations: 3}
  partition:
    different: by_class
    alike: iid

seeds: {data: 1, init: 1, interleaving: 1}
