# hcddl study scenarios/studies/benchmark.yml
# It needs the hcddl that pip installs. docs/benchmark.md has the results, and the command for the full form.
study: benchmark
question: Which method reaches the target first under which condition?
scenario:
  dataset: digits
  model: softmax
  partition: dirichlet(0.3)
  topology: {name: tree, workers: 16}
  training: {max_time: 15s, target_accuracy: 0.9, batch_size: 16, local: {steps: 5}}
  devices: {workers: {name: fixed, step_time: 20ms, idle_watts: 3, load_watts: 6}, servers: pc, heterogeneity: "uniform(1, 2)"}
  # The WAN lies before the global server, so a flat method's clients cross it just as a tree's local servers do.
  injections: [{where: global, add: 25ms}]
  deploy: {paced: true}
axes:
  method:
    # Mine: {python: mine.py, tiers.global.policy: mine, tuned: {tiers.global.policy.size: [2, 4, 8]}}
    FedAvg: {tiers.global.policy: fedavg, tuned: {tiers.global.optimizer: [sgd(1), sgd(2), sgd(4)]}}
    Deadline: {tiers.global.policy: deadline, tuned: {tiers.global.policy.after: [150ms, 250ms, 500ms]}}
    MIFA: {tiers.global.policy: mifa, tuned: {tiers.global.policy.rate: [1, 2, 4]}}
    SAFA: {tiers.global.policy: safa, tuned: {tiers.global.policy.quota: [2, 4, 8]}}
    FedAT: {tiers.global.policy: fedat, tuned: {tiers.global.policy.tiers: [2, 3, 4]}}
    FedCompass: {tiers.global.policy: fedcompass, tuned: {tiers.global.policy.most: [5, 10, 20]}}
    FedAsync: {tiers.global.policy: fedasync, tuned: {tiers.global.policy.alpha: [0.25, 0.5, 1]}}
    ASO-Fed: {tiers.global.policy: aso_fed, tuned: {tiers.global.policy.prox: [0, 0.01, 0.1]}}
    FedBuff: {tiers.global.policy: fedbuff, tuned: {tiers.global.policy.k: [4, 8, 16]}}
    CA²FL: {tiers.global.policy: ca2fl, tuned: {tiers.global.policy.rate: [0.1, 0.3, 1]}}
    FADAS: {tiers.global.policy: fadas, tuned: {tiers.global.policy.rate: [0.01, 0.03, 0.1]}}
    FedAC: {tiers.global.policy: fedac, tuned: {tiers.global.policy.rate: [0.01, 0.03, 0.1]}}
    Port: {tiers.global.policy: port, tuned: {tiers.global.policy.size: [4, 8, 16]}}
    Pisces: {tiers.global.policy: pisces, tuned: {tiers.global.policy.concurrency: [8, 12, 16]}}
    HierFAVG: {topology.local_servers: 4, tiers.global.policy: hierfavg, tiers.local.policy: hierfavg, tuned: {tiers.local.policy.kappa2: [1, 2, 4]}}
    MTGC: {topology.local_servers: 4, tiers.global.policy: mtgc, tiers.local.policy: mtgc, tuned: {tiers.local.policy.group_rounds: [1, 2, 4]}}
    Async-HFL: {topology.local_servers: 4, tiers.global.policy: async_hfl, tiers.local.policy: async_hfl, tuned: {tiers.local.policy.arrivals: [2, 4, 8]}}
    Async tree: {topology.local_servers: 4, tiers.global.policy: fedasync, tiers.local.policy: fedasync, tuned: {tiers.global.policy.alpha: [0.25, 0.5, 1]}}
  condition:
    LAN: {injections: []}
    WAN: {}
    far WAN: {injections.0.add: 150ms}
    stragglers: {devices.heterogeneity: "some(0.25, 10)"}
    dropout: {faults.dropout: 0.3}
    mobile:
      injections: [{where: global, add: 25ms}, {where: lan, add: "lognormal(30ms, 0.8)"}]
      traces: [{where: workers, bandwidth: {name: random_walk, min: 1Mbps, max: 20Mbps}}]
    IID: {partition: iid}
  training.optimizer.learning_rate: [0.5, 1, 2, 4]
tuned: [training.optimizer.learning_rate]
seeds: {repeats: 20, tuning: 2}
