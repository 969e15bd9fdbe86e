# hcddl study scenarios/studies/heterogeneity.yml
study: heterogeneity
question: At what spread of worker speeds does an asynchronous server reach 90 % sooner than a synchronous one?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {max_time: 20s, batch_size: 32}
  tiers: {global: {policy: sync}}
  network: {lan: {profile: lan-gige}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc}

axes:
  # Each policy has its own server learning rate, chosen for equal speeds.
  policy:
    sync: {tiers.global.policy: sync, tiers.global.optimizer: sgd(0.5)}
    ssp: {tiers.global.policy: ssp(3), tiers.global.optimizer: sgd(0.1)}
    async: {tiers.global.policy: async, tiers.global.optimizer: sgd(0.1)}
  # The factor of each worker's compute time, drawn once from the hardware seed; its median is 1.
  speeds:
    equal: {devices.heterogeneity: none}
    spread 1.6x: {devices.heterogeneity: lognormal(0.5)}
    spread 2.7x: {devices.heterogeneity: lognormal(1)}
    one of eight 20x slower: {devices.slowdown: {worker8: 20}}

seeds: {data: 5, init: 1, interleaving: 1, hardware: 5}
target_accuracy: 0.9
