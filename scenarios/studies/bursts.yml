# hcddl study scenarios/studies/bursts.yml
study: bursts
question: Does it matter how 50 ms of extra latency are spread over time, and does it matter to every policy?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {max_time: 20s, batch_size: 32}
  tiers: {global: {policy: sync}}
  network: {lan: {latency: 1ms}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc}

axes:
  policy:
    sync: {tiers.global.policy: sync, tiers.global.optimizer: sgd(0.5)}
    async: {tiers.global.policy: async, tiers.global.optimizer: sgd(0.1)}
  # 50 ms on average over time and workers, except in the first level.
  injections:
    none: []
    always 50 ms: [{where: all, add: 50ms}]
    jitter: [{where: all, add: 'shifted_exponential(0ms, 50ms)'}]
    slow jitter: [{where: all, add: 'shifted_exponential(0ms, 50ms)', correlation: 0.95}]
    bursts of 200 ms, a quarter of the time: [{where: all, add: 200ms, bursts: {on: 200ms, off: 600ms, random: true}}]
    one worker of 8, 400 ms: [{where: worker8, add: 400ms}]

seeds: {data: 5, init: 1, interleaving: 5}
target_accuracy: 0.9
