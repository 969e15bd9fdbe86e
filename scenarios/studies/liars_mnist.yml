# hcddl study scenarios/studies/liars_mnist.yml (MNIST in HCDDL_DATA)
study: liars_mnist
question: How many Byzantine clients does each aggregator tolerate, in synchronous and buffered training, on IID and non-IID data?

scenario:
  topology: flat(20)
  dataset: {name: mnist, limit_test: 2000}
  model: {name: mlp, hidden: [32]}
  training: {rounds: 300, batch_size: 32}
  tiers: {global: {policy: sync, optimizer: sgd(0.2)}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc, heterogeneity: 'uniform(1, 3)'}
  attacks: [{attack: sign_flip, by: 0.1}]
  evaluation: {every: 0, metrics: [accuracy, loss]}

axes:
  tiers.global.policy:
    in rounds: sync
    buffer of 10: k_async(10)
  partition:
    alike: iid
    different: dirichlet(0.3)
  liars:
    nobody: {attacks.0.attack: {name: sign_flip, scale: -1}}
    signs, 10 %: {attacks.0.attack: {name: sign_flip, scale: 3}, attacks.0.by: 0.1}
    signs, 20 %: {attacks.0.attack: {name: sign_flip, scale: 3}, attacks.0.by: 0.2}
    signs, 40 %: {attacks.0.attack: {name: sign_flip, scale: 3}, attacks.0.by: 0.4}
    a little, 10 %: {attacks.0.attack: alie, attacks.0.by: 0.1}
    a little, 20 %: {attacks.0.attack: alie, attacks.0.by: 0.2}
    a little, 40 %: {attacks.0.attack: alie, attacks.0.by: 0.4}
    inner product, 10 %: {attacks.0.attack: inner_product, attacks.0.by: 0.1}
    inner product, 20 %: {attacks.0.attack: inner_product, attacks.0.by: 0.2}
    inner product, 40 %: {attacks.0.attack: inner_product, attacks.0.by: 0.4}
    mimic, 10 %: {attacks.0.attack: mimic, attacks.0.by: 0.1}
    mimic, 20 %: {attacks.0.attack: mimic, attacks.0.by: 0.2}
    mimic, 40 %: {attacks.0.attack: mimic, attacks.0.by: 0.4}
  tiers.global.aggregator:
    mean: mean
    median: median
    Krum: krum(3)
    geometric median: geometric_median
    centred clipping: {name: centred_clipping, radius: 1.0}
    buckets of 2, median: {name: bucketing, size: 2, then: median}

seeds: {data: 3, init: 1, interleaving: 1}
