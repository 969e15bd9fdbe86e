# hcddl study scenarios/studies/backdoor.yml (MNIST in HCDDL_DATA)
# Three of 15 workers add a trigger to half of their images and label them 0. The metric `backdoor` is the attack
# success rate: the fraction of triggered test images of other classes that the model classifies as 0.
study: backdoor
question: Which aggregator blocks a backdoor, and at what cost in accuracy?

scenario:
  topology: flat(15)
  dataset: {name: mnist, limit_test: 2000}
  model: {name: mlp, hidden: [64]}
  training: {rounds: 300, batch_size: 32}
  tiers: {global: {policy: sync, optimizer: sgd(0.2)}}
  attacks: [{attack: backdoor, by: 0.2}]
  devices: {default: instant}
  evaluation: {every: 0, metrics: [accuracy, loss, backdoor]}

axes:
  attacks.0.attack:
    marked pictures: backdoor(0)
    and longer updates: {name: backdoor, target: 0, boost: 5}
  partition:
    alike: iid
    different: dirichlet(0.3)
  tiers.global.aggregator:
    mean: mean
    clipped, with noise: {name: dp_fedavg, clip: 1.0, noise_multiplier: 0.01}
    median: median
    trimmed mean: trimmed_mean(0.25)
    Krum: krum(3)
    Multi-Krum: {name: krum, num_byzantine: 3, num_selected: 9}
    Bulyan: bulyan(3)
    geometric median: geometric_median
    centred clipping: {name: centred_clipping, radius: 1.0}
    three sigma: three_sigma
    FoolsGold: foolsgold
    buckets of 2, median: {name: bucketing, size: 2, then: median}

seeds: {data: 3, init: 1, interleaving: 1}
