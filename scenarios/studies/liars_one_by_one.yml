# hcddl study scenarios/studies/liars_one_by_one.yml
study: liars_one_by_one
question: Which asynchronous server tolerates Byzantine clients when updates arrive one at a time?

scenario:
  topology: flat(15)
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {max_time: 6s, batch_size: 32}
  tiers: {global: {policy: async, optimizer: sgd(0.03)}}
  devices: {default: {name: fixed, step_time: 20ms}, servers: pc, heterogeneity: 'uniform(1, 3)'}
  attacks: [{attack: sign_flip, by: [worker13, worker14, worker15]}]
  evaluation: {every: 0, metrics: [accuracy, loss]}

axes:
  server:
    async: {tiers.global.policy: async}
    Kardam: {tiers.global.aggregator: kardam(3)}
    Zeno++, worker1 trusted: {tiers.global.aggregator: zeno(1)}
    BASGD, 7 buffers: {tiers.global.policy: basgd(7), tiers.global.optimizer: sgd(0.45)}
  partition:
    alike: iid
    different: dirichlet(0.3)
  attacks.0.attack:
    none: {name: sign_flip, scale: -1}
    labels: label_flip
    signs: {name: sign_flip, scale: 3}
    noise: {name: noise, deviation: 0.3}

seeds: {data: 5, init: 1, interleaving: 3}
