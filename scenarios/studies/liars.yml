# hcddl study scenarios/studies/liars.yml
study: liars
question: How robust is each aggregator to each Byzantine attack, in synchronous and buffered training, on IID and non-IID data?

scenario:
  topology: flat(15)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {rounds: 150, batch_size: 32}
  tiers: {global: {policy: sync, optimizer: sgd(0.3)}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc, heterogeneity: 'uniform(1, 3)'}
  attacks: [{attack: sign_flip, by: 0.2}]
  evaluation: {every: 0, metrics: [accuracy, loss]}

axes:
  tiers.global.policy:
    in rounds: sync
    buffer of 10: k_async(10)
  partition:
    alike: iid
    different: dirichlet(0.3)
  attacks.0.attack:
    none: {name: sign_flip, scale: -1}
    labels: label_flip
    signs: {name: sign_flip, scale: 3}
    a little: alie
    inner product: inner_product
    min-max: min_max
    mimic: mimic
  tiers.global.aggregator:
    mean: mean
    median: median
    Krum: krum(3)
    geometric median: geometric_median
    centred clipping: {name: centred_clipping, radius: 1.0}
    buckets of 2, median: {name: bucketing, size: 2, then: median}

seeds: {data: 5, init: 1, interleaving: 1}
