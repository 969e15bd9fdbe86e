# hcddl study scenarios/studies/wan_latency.yml
study: wan_latency
question: Flat or hierarchical, synchronous or asynchronous? Which reaches 90 % first over a WAN, with one straggler?
scenario:
  dataset: digits
  model: {name: mlp, hidden: [32]}
  training: {max_time: 20s, target_accuracy: 0.9, local: {steps: 4}}
  devices: {workers: fixed(10ms), servers: pc, slowdown: {worker4: 5}}
  injections: [{where: global, add: 0ms}]  # every link of the global server crosses the WAN
  deploy: {paced: true}
axes:
  method:
    flat sync: {topology: flat(4), tiers: {global: {policy: fedavg}}}
    flat async: {topology: flat(4), tiers: {global: {policy: fedasync}}}
    tree sync: {topology: &tree {name: tree, fanout: [2, 2]}, tiers: {global: {policy: fedavg}, local: {policy: fedavg, uplink: {push: every(4)}}}}
    tree async: {topology: *tree, tiers: {global: {policy: fedasync}, local: {policy: fedasync}}}
  WAN latency: {5ms: {injections.0.add: 5ms}, 50ms: {injections.0.add: 50ms}, 250ms: {injections.0.add: 250ms}}
  training.optimizer.learning_rate: [0.4, 0.8, 1.6]
tuned: [training.optimizer.learning_rate]
seeds: {data: 5, init: 1, interleaving: 1}
