# Contention and the uplinks are left to the release's defaults.
study: compat
scenario:
  topology: {name: tree, fanout: [2, 2]}
  data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
  model: softmax
  training: {rounds: 100, batch: 8}
  tiers: {global: {policy: sync}, local: {policy: async}}
  network: {lan: {latency: "lognormal(2ms, 0.5)"}, wan: {latency: 5ms, rate: 10mbit}}
  evaluation: {every: 50}
axes:
  tiers.global.policy: [sync, async]
seeds: {data: 1, init: 1, interleaving: 3}
