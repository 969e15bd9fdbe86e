# The learning rate is tuned for each policy first. How the runs evaluate is left to the release.
study: tuned
scenario:
  topology: {name: tree, fanout: [2, 2]}
  data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
  model: softmax
  training: {rounds: 60, batch: 8, local: {steps: 2}}
  tiers: {global: {policy: fedavg}, local: {policy: fedasync}}
  network: {lan: {latency: "lognormal(2ms, 0.5)"}, wan: {latency: 5ms, rate: 10mbit}}
axes:
  tiers.global.policy: [fedavg, fedasync]
  training.optimizer.learning_rate: [0.003, 0.01, 0.03]
tuned: [training.optimizer.learning_rate]
seeds: {data: 1, init: 1, interleaving: 3}
target_accuracy: 0.8
