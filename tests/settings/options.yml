# Input of options.rs, read at run time. Patterns are as in exceptions.yml, and match `KIND.COMPONENT` or `KIND.COMPONENT.OPTION`.
# The first entry that matches counts. The scenario is the base of settings.yml with seven workers.

places:
  - {of: topologies.tree, key: topology, with: {workers: 6}, instead: {fanout: workers}}
  - {of: topologies.flat, key: topology, with: {workers: 3}}
  - {of: topologies.grid | topologies.hypercube, key: topology, sets: &gossip [peers.algorithm=d_psgd, partition=iid, training.rounds=2]}
  - {of: topologies.disk, key: topology, sets: *gossip, with: {peers: 8, radius: 0.7, seed: 1}, instead: {fiedler: radius}}
  - {of: topologies.watts_strogatz, key: topology, sets: *gossip, with: {peers: 8, probability: 0.5}}
  - {of: topologies.*, key: topology, sets: *gossip, with: {peers: 8}}
  - {of: models.*, key: model, sets: [training.rounds=2]}
  - {of: inits.*, key: model.init}
  - {of: augmentations.*, key: dataset.augment.0, sets: ['dataset.augment=[flip]']}
  - {of: partitions.power_law, key: partition, sets: [training.rounds=2], with: {first: 2}}
  - {of: partitions.*, key: partition, sets: [training.rounds=2]}
  - {of: environments.*, key: environment, sets: ['topology=flat(3)', 'training={rounds: 3}', tiers.global.policy=fedavg], with: {steps: 8, test_episodes: 1}}
  - {of: learners.*, key: learner}
  - {of: policies.hierfavg | policies.hfa, key: tiers.local.policy, sets: &tree ['topology={name: tree, fanout: [2, 2]}']}
  - {of: policies.deadline, key: tiers.global.policy, sets: &slow ['devices.workers=fixed(1ms)'], with: {after: 1ms}}
  - {of: policies.esync, key: tiers.global.policy, sets: *slow}
  - {of: policies.ringmaster, key: tiers.global.policy, with: {threshold: 1}}
  - {of: policies.post_local, key: tiers.global.policy, with: {until: 2}}
  - {of: policies.*, key: tiers.global.policy}
  - {of: folds.delay_compensated | folds.kardam | folds.zeno, key: tiers.global.aggregator, sets: [tiers.global.policy=async, training.rounds=30]}
  - {of: folds.*, key: tiers.global.aggregator, sets: [tiers.global.policy=fedavg, training.rounds=4]}
  - {of: optimizers.*, key: tiers.global.optimizer}
  - {of: selectors.tifl, key: tiers.global.selector, sets: ['tiers.global.policy=fedavg(2)'], with: {tiers: 2}}
  - {of: selectors.oort, key: tiers.global.selector, sets: ['tiers.global.policy=fedavg(2)', 'topology=flat(12)', partition=iid, 'devices.workers=fixed(1ms)'], with: {explore_decay: 0.6}}
  - {of: selectors.*, key: tiers.global.selector, sets: ['tiers.global.policy=fedavg(2)']}
  - {of: local-optimizers.*, key: training.optimizer, sets: [tiers.global.policy=fedavg, training.rounds=3]}
  - {of: schedules.step, key: training.schedule, sets: &rounds [tiers.global.policy=fedavg, training.rounds=5], with: {every: 2}, instead: {epochs: every}}
  - {of: schedules.*, key: training.schedule, sets: *rounds, with: {over: 4}, instead: {epochs: over}}
  - {of: peers.ring_all_reduce, key: peers.algorithm, sets: ['topology=ring(4)']}
  - {of: peers.*, key: peers.algorithm, sets: ['topology=complete(4)']}
  - {of: codecs.dgt, key: tiers.global.compression.up, sets: [training.rounds=4, network.lan.loss=0.2], with: {block: 40}}
  - {of: codecs.by_size, key: tiers.global.compression.up, sets: [training.rounds=4], with: {bound: 50}}
  - {of: codecs.*, key: tiers.global.compression.up, sets: [training.rounds=4]}
  - {of: links.*, key: network.lan.profile, sets: [training.rounds=3], with: {up: 5Mbps}}
  - {of: latencies.*, key: network.lan.latency, sets: [training.rounds=3]}
  - {of: contentions.*, key: network.contention, sets: [network.lan.bandwidth=5Mbps, 'model.hidden=[200]', training.rounds=2]}
  - {of: pushes.*, key: tiers.local.uplink.push, sets: *tree}
  - {of: splits.*, key: training.split, sets: ['model.hidden=[4, 4, 4, 4]', training.rounds=2]}
  - {of: devices.fixed, key: devices.workers, sets: &short ['topology=flat(2)', training.rounds=4], with: {step_time: 1ms, load_watts: 9}}
  - {of: devices.instant, key: devices.workers, sets: *short, with: {overhead: 1ms, load_watts: 9}}
  - {of: devices.*, key: devices.workers, sets: *short}
  - {of: heterogeneity.*, key: devices.heterogeneity}
  - {of: bandwidths.*, key: traces.0.bandwidth, sets: ['traces=[{where: worker1}]'], with: {step: 1ms}}
  - {of: availabilities.diurnal, key: traces.0.available, sets: ['traces=[{where: workers}]', faults.detection=100us], with: {period: 9ms}}
  - {of: availabilities.*, key: traces.0.available, sets: ['traces=[{where: workers}]', faults.detection=100us]}
  - {of: losses.*, key: faults.messages.0.loss, sets: ['faults.messages=[{}]', network.resend_after=2ms, training.rounds=3]}
  - {of: attacks.label_flip, key: attacks.0.attack, sets: ['attacks=[{by: 0.3}]'], with: {from: 0, to: 1}}
  - {of: attacks.*, key: attacks.0.attack, sets: ['attacks=[{by: 0.3}]']}

# Two values for options, or for types of the schema, where the derived ones do not serve.
values:
  topologies.*.peers: [10, 8]
  topologies.tree.fanout: [[2, 3], [3, 2]]
  topologies.*.neighbours: [2, 4]
  topologies.*.probability | *.spike_probability: [0.5, 0.8]
  topologies.disk.radius | heterogeneity.some.share | availabilities.*.shape: [0.85, 0.6]
  selectors.oort.explore_least: [0.85, 0.1]
  heterogeneity.pareto.max: [1.5, 3]
  topologies.disk.fiedler | partitions.quantity.beta: [5, 2]
  environments.*.clip | folds.*.radius: [0.0001, 0.0002]
  folds.*.smoothing: [0.05, 0.001]
  folds.*.power: [2, 1]
  selectors.oort.pace: [1s, 1ms]
  codecs.dgt.block: [30, 50]
  codecs.chain.first: ['top_k(0.1)', 'top_k(0.3)']
  contentions.tcp.queue: [1s, 20ms]
  losses.*.good | losses.*.bad: [3ms, 10ms]
  losses.*.loss_* | losses.*.p | links.*.loss: [0.05, 0.2]
  folds.*.trim: [0.2, 0.4]
  codecs.by_size.bound: [10, 100]
  models.mlp.hidden: [[4], [5]]
  policies.fedper.personal_layers: [[linear2], [linear3]]
  policies.*.timeout: [400us, 1h]
  policies.*.option | policies.*.backup: [2, 1]
  policies.*.clients: [5, 4]
  folds.*.num_byzantine: [0, 1]
  folds.*.num_selected: [3, 2]
  selectors.tifl.chances: [[0.1, 0.9], [0.8, 0.2]]
  latencies.mixture.of | latencies.empirical.samples: [[1ms, 2ms], [1ms, 3ms]]
  latencies.mixture.weights: [[1, 3], [3, 1]]
  latencies.*.max: [5ms, 9ms]
  bandwidths.*.min: [100kbps, 500kbps]
  bandwidths.*.max: [4Mbps, 9Mbps]
  devices.*.cache: [100000000, 100]
  devices.*.gflops: [0.01, 0.02]
  devices.*.memory: [100MB/s, 200MB/s]
  devices.*.load_watts: [500, 600]
  devices.*.efficiency: [0.000001, 0.000002]
  devices.*.measured_flops: [[1, 2], [3, 4]]
  devices.*.slow: [{factor: 2, normal_mean: 1ms, slow_mean: 1s}, {factor: 3, normal_mean: 1ms, slow_mean: 1s}]
  devices.*.thermal: [{resistance: 1, time_constant: 1s}, {resistance: 100, time_constant: 1s, ambient: 79.9999}]
  Duration | choice-of-latencies: [300us, 2ms]
  Rate: [1Mbps, 3Mbps]
  Bytes: [2kB, 20kB]
  name-of-links: [lte, lan-100]
  choice-of-inits: ['normal(0.1)', 'normal(0.2)']
  choice-of-folds: [median, geometric_median]
  choice-of-optimizers: [adam, momentum]
  choice-of-codecs: [fp16, bf16]

not_tested:
  data.* | partitions.file.* | partitions.natural.* | topologies.links.* | topologies.moving.* | *.csv | *.positions | *.names | topologies.tree.servers: >-
    They take files or lists of nodes, and their readers have their own tests.
  layers.* | models.layers.* | models.*net* | models.*cnn.* | models.gru_tagger.* | models.char_lstm.* | models.fourier.* | models.forecaster.* | models.llm.* | models.pretrained.*: >-
    They need other data than the digits. The tests of `hcddl-learn` and `hcddl-pretrained` check their shapes and gradients.
  devices.pi-zero* | devices.pi-3* | devices.pi-5.* | devices.jetson* | devices.*pc.* | devices.h100.*: They are `pi-4b` or `a100` with other numbers.
