# hcddl study scenarios/studies/latency_tolerance.yml
study: latency_tolerance
question: How much latency, in multiples of a step, do FedBuff and SSP tolerate before they lose time or accuracy?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {rounds: 800, batch_size: 32}
  tiers: {global: {policy: async}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc}

axes:
  # A FedBuff commit aggregates four updates. Every policy processes 800 updates in total.
  policy:
    fedbuff(4):
      tiers.global.policy: fedbuff(4)
      training.local: {steps: 1}
      training.optimizer: {learning_rate: 0.4}  # applied to the mean of four, so equivalent to 0.1 each
      training.rounds: 200
    ssp(3): {tiers.global.policy: ssp(3), tiers.global.optimizer: sgd(0.1)}
    async: {tiers.global.policy: async, tiers.global.optimizer: sgd(0.1)}
    sync: {tiers.global.policy: sync, tiers.global.optimizer: sgd(0.5), training.rounds: 100}
  # One-way latency: half constant, half exponential.
  network.lan.latency:
    "0": 0ms
    0.1 steps: shifted_exponential(1ms, 1ms)
    1 step: shifted_exponential(10ms, 10ms)
    5 steps: shifted_exponential(50ms, 50ms)
    25 steps: shifted_exponential(250ms, 250ms)

seeds: {data: 5, init: 1, interleaving: 5}
target_accuracy: 0.9
