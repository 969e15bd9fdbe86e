# hcddl study scenarios/studies/interleaving_variance.yml
study: interleaving_variance
question: How much variance does message timing alone cause, and how does it depend on the learning rate?

scenario:
  topology: flat(8)
  dataset: digits
  partition: shards(2)           # non-IID data makes the order of updates matter
  model: {name: mlp, hidden: [32]}
  training: {rounds: 600, batch_size: 32}
  tiers: {global: {policy: async}}
  network: {lan: {latency: 'shifted_exponential(5ms, 20ms)'}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc}

axes:
  tiers.global.optimizer: [sgd(0.02), sgd(0.05), sgd(0.1), sgd(0.15), sgd(0.2)]

seeds: {data: 5, init: 3, interleaving: 8}
target_accuracy: 0.85
keep: [predictions]
