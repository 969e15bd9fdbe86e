# hcddl study scenarios/studies/churn.yml
study: churn
question: Which policy keeps its pace when workers crash and come back?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {max_time: 15s, batch_size: 32}
  tiers: {global: {policy: sync}}
  network: {lan: {profile: lan-gige}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc}

axes:
  policy:
    sync: {tiers.global.policy: sync, tiers.global.optimizer: sgd(0.5)}
    deadline: {tiers.global.policy: deadline(100ms), tiers.global.optimizer: sgd(0.5)}
    async: {tiers.global.policy: async, tiers.global.optimizer: sgd(0.1)}
  # A crash is detected after two seconds. A restarted worker has lost its state.
  faults:
    none: {}
    one worker:
      detection: 2s
      events:
        - {at: 200ms, crash: worker1}
        - {at: 4200ms, restart: worker1}
    four, one after the other:
      detection: 2s
      events:
        - {at: 200ms, crash: worker1}
        - {at: 700ms, crash: worker2}
        - {at: 1200ms, crash: worker3}
        - {at: 1700ms, crash: worker4}
        - {at: 4200ms, restart: worker1}
        - {at: 4700ms, restart: worker2}
        - {at: 5200ms, restart: worker3}
        - {at: 5700ms, restart: worker4}

seeds: {data: 5, init: 1, interleaving: 5}
target_accuracy: 0.9
