# hcddl study scenarios/studies/one_very_slow_worker.yml
# The best learning rate depends on the policy, so compare each policy at its best rate.
study: one_very_slow_worker
question: What does a worker that is 100 times slower cost each policy?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {rounds: 6000, max_time: 3min, target_accuracy: 0.9, batch_size: 8}
  network: {lan: {profile: lan-gige}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc, slowdown: {worker8: 100}}

axes:
  tiers.global.policy:
    sync: sync
    async: async
    rennala: rennala(8)
    ringmaster: ringmaster(16)
  tiers.global.optimizer: [sgd(0.05), sgd(0.1), sgd(0.2), sgd(0.4), sgd(0.8), sgd(1.6)]
tuned: [tiers.global.optimizer]

seeds: {data: 5, init: 1, interleaving: 1}
target_accuracy: 0.9
