# Input of the property test in property.rs, read at run time.
# A value is YAML text, as after `--set KEY=`. `<a|b>` marks an option and its two values.

scenarios: 340

# Shards are unequal and clients differ in speed, so that weights and arrival order matter.
base: |
  model: {name: mlp, hidden: [6, 6]}
  dataset: {name: digits, limit_train: 150, limit_test: 10}
  partition: {name: quantity, beta: 3, min_size: 12}
  training: {rounds: 12, batch_size: 7}
  evaluation: {every: 0, at_start: false}
  devices: {heterogeneity: 'uniform(1, 3)'}

# A change that leaves a run as it was is tried again with each of these.
retries:
  - [training.rounds=60, 'seeds={data: 11, init: 11, interleaving: 11}']
  - [training.rounds=60, 'seeds={data: 12, init: 12, interleaving: 12}', 'partition=iid', 'devices.heterogeneity=none']

# Each scenario has one shape. It writes the keys in `always`, and draws more from `groups`.
# TIER stands for each of `tiers`, NODE for `node`, and OTHER for a node that is linked to it.
shapes:
  - {sets: ['topology=flat(5)'], always: [tiers.global.policy], tiers: [global], groups: [tier, training]}
  - {sets: ['topology=flat(7)'], always: [tiers.global.policy, tiers.global.aggregator], tiers: [global], groups: [tier, training]}
  - {sets: ['topology=flat(5)'], always: [tiers.global.policy], tiers: [global], groups: [system]}
  - {sets: ['topology={name: flat, workers: 5, servers: 2}'], always: [tiers.global.policy], tiers: [global], groups: [tier, training]}
  - {sets: ['topology={name: tree, fanout: [2, 3]}'], always: [tiers.local.policy, tiers.global.policy], tiers: [global, local], groups: [tier, uplink, training]}
  - {sets: ['topology={name: tree, fanout: [2, 3]}'], always: [tiers.local.policy], tiers: [local, local-1], groups: [tier, uplink]}
  - {sets: ['topology={name: tree, fanout: [2, 2]}'], other: local1, groups: [system]}
  - {sets: ['topology=ring(4)'], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers, training, system]}
  - {sets: ['topology=wheel(6)'], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers, training]}
  - {sets: ['topology=complete(4)'], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers, training]}
  - {sets: ['topology=flat(3)', 'training.rounds=4'], always: [training.split], tiers: [global], groups: [tier, training, peers]}
  - {sets: ['topology=flat(5)'], always: [learner, tiers.global.policy], tiers: [global], groups: [training]}
  - {sets: ['topology=flat(3)', 'training={rounds: 3, batch_size: 20}'], always: [environment, tiers.global.policy], tiers: [global], groups: [training]}
  - sets: ['topology=flat(5)', 'training.optimizer=sgd(2)', 'training.local={steps: 3}', dataset.validation=0.2, evaluation.every=1]
    groups: [evaluation]
    drawn: 8
  - {sets: ['topology=ring(4)'], groups: [evaluation], drawn: 8}
  - sets: ['topology=flat(5)', 'faults={detection: 1ms, events: [{at: 1ms, crash: worker2}, {at: 1s, restart: worker2}]}']
    groups: [deploy]
    drawn: 20
  - {sets: ['topology=flat(5)'], always: [training.privacy], groups: [deploy, evaluation], drawn: 16}

# Keys of the schema that are not drawn, with the reason.
not_drawn:
  name | description: Labels do not affect a run.
  expect*: Only `hcddl test` reads them, and `verdict.rs` checks each.
  evaluation.min_site_share: It needs sites. `tests/review/coverage.rs` checks its effects and refusals.
  training.freeze: Its values depend on the model. `tests/frozen.rs` checks its effects and refusals.
  flower*: An app needs Python. `python/tests/test_flower_scenario.py` checks its keys and refusals.
  topology: The shapes vary it.
  timing_only: It removes the weights. `tests/clocks.rs` compares its traces with those of full runs.
  data_dir | sites | schedule | training.init_from | training.init_data | network.platform* | devices.list* | network.latencies* | network.bandwidths*: They take files, and their readers have their own tests.

groups:
  task:
    environment: ['{name: cart_pole, steps: <5|8>, gamma: <0.5|0.9>, test_episodes: 1}']
    training.split: ['{name: turns, layers: <1|3>}', '{name: together, layers: <1|3>}', u_shaped, vertical]
    learner: ['{name: quadratic, dimensions: <4|6>, heterogeneity: <1|2>, noise: <0.1|0.2>, epoch: 3}']
  tier:
    tiers.TIER.policy:
      - sync
      - '{name: sync, backup: <1|0>, cancel: <true|false>}'
      - '{name: sync, wait_for: <1|2>}'
      - fedavg
      - '{name: fedavg, clients: <1|3>}'
      - '{name: fedavg, fraction: <0.3|0.8>, cancel: <true|false>}'
      - '{name: fedavg, timeout: <1us|1h>}'
      - '{name: async, staleness_max: <0|50>}'
      - staleness_aware
      - '{name: dc_asgd, lambda: <1|2>, adaptive: <true|false>, decay: <0.5|0.9>}'
      - '{name: dc_asgd_a, lambda: <0.3|0.6>, decay: <0.5|0.9>}'
      - '{name: ringmaster, threshold: 1, cancel: <true|false>}'
      - '{name: k_async, k: 2, batch: <true|false>}'
      - '{name: k_batch_async, k: <3|4>}'
      - '{name: k_sync, k: <1|2>}'
      - '{name: k_batch_sync, k: <2|3>}'
      - '{name: rennala, k: <4|5>}'
      - '{name: ssp, slack: <0|3>}'
      - '{name: fedasync, alpha: <0.3|0.6>, staleness: <polynomial|constant>, a: <0.5|1>, b: <0|1>}'
      - '{name: fedbuff, k: <2|3>, exponent: <0.5|1>}'
      - '{name: basgd, buffers: <1|3>}'
      - '{name: deadline, after: <100us|50ms>}'
      - '{name: fedprox, mu: <0.1|0.5>, stragglers: <0|0.6>, parts: <2|20>}'
      - '{name: scaffold, option: <1|2>}'
      - '{name: ditto, lambda: <0.1|1>}'
      - '{name: fedper, personal_layers: <[linear2]|[linear3]>}'
      - '{name: q_fedavg, q: <1|2>}'
      - '{name: afl, rate: <0.1|0.5>}'
      - '{name: waves, concurrency: <1|2>}'
      - esync
      - '{name: hierfavg, kappa1: <2|3>, kappa2: <1|2>}'
      - '{name: hfa, k1: <4|5>, k2: <1|2>}'
      - fsa
      - '{name: feddyn, alpha: <0.01|0.1>}'
      - '{name: mime, beta: <0.5|0.9>}'
      - '{name: mime_lite, beta: <0.5|0.9>}'
      - '{name: fednova, mu: <0|0.1>}'
      - '{name: fedadam, learning_rate: <0.01|0.03>, beta2: <0.9|0.99>}'
      - '{name: fedyogi, beta1: <0.5|0.9>}'
      - '{name: fedadagrad, eps: <0.01|0.1>}'
      - '{name: fedavgm, beta: <0.5|0.9>}'
      - '{name: local_sgd, steps: <2|3>}'
      - '{name: post_local, until: <1|3>, steps: <2|3>}'
      - '{name: easgd, alpha: <0.1|0.2>, asynchronous: <true|false>}'
      - '{name: diloco, learning_rate: <0.5|0.7>}'
      - '{name: async_diloco, every: <2|3>, beta: <0.5|0.9>}'
      - '{name: streaming_diloco, fragments: <2|3>, alpha: <0.2|0.5>}'
      - '{name: decoupled_diloco, beta: <0.5|0.9>}'
    tiers.TIER.selector: [uniform, poisson, by_samples, '{name: round_robin, rounds: <1|2>}', power_of_choice, oort, 'tifl(2)', fedml]
    tiers.TIER.aggregator:
      - mean
      - weighted
      - sum
      - '{name: delay_compensated, lambda: <1|2>}'
      - nova
      - by_work
      - majority
      - median
      - '{name: trimmed_mean, trim: <0.1|0.4>}'
      - '{name: krum, num_selected: <1|2>}'
      - '{name: geometric_median, iterations: <1|3>}'
      - '{name: centred_clipping, radius: <0.001|0.002>}'
      - bulyan
      - '{name: three_sigma, sigmas: <0.1|3>}'
      - foolsgold
      - '{name: bucketing, size: <1|2>}'
      - '{name: by_child, buffers: <1|3>}'
      - kardam
      - zeno
      - '{name: dp_fedavg, clip: <0.1|0.2>, noise_multiplier: <0.1|0.2>}'
      - '{name: dp_ftrl, clip: <0.1|0.2>, noise_multiplier: <0.1|0.2>}'
      - '{name: q_fair, q: <1|2>}'
    tiers.TIER.optimizer:
      - '{name: sgd, learning_rate: <0.2|0.3>}'
      - '{name: momentum, beta: <0.5|0.9>, nesterov: <true|false>}'
      - '{name: adam, bias_correction: <true|false>}'
      - '{name: delayed_nesterov, every: <2|3>}'
      - yogi
      - adagrad
    tiers.TIER.schedule: &schedules ['{name: step, every: 1, factor: <0.9|0.95>}', '{name: cosine, over: <200|300>}']
    tiers.TIER.update: [gradient, delta, model]
    tiers.TIER.max_norm: ['0.003', '0.005']
    tiers.TIER.whole_below: ['1', '1000']
    tiers.TIER.secure: ['{range: <2|8>, scheme: <pairwise|coded>, threshold: <0.6|1>}']
    tiers.TIER.traffic: [broadcast, pull, relay, overlay]
    tiers.TIER.compression.up:
      - fp16
      - bf16
      - '{name: top_k, fraction: <0.1|0.5>, error_feedback: <true|false>}'
      - '{name: qsgd, bits: <2|4>}'
      - '{name: power_sgd, rank: <1|2>}'
      - sign
    tiers.TIER.compression.down: [fp16, bf16]
  uplink:
    tiers.TIER.uplink.push: ['every(2)', 'every(3)', on_request]
    tiers.TIER.uplink.send: [gradient, delta, model]
    tiers.TIER.uplink.wait: &flags ['true', 'false']
    tiers.TIER.uplink.window: ['1', '3']
    tiers.TIER.uplink.adopt: ['0.3', '0.7']
    tiers.TIER.uplink.staleness: [last_download, oldest_work]
  peers:
    peers.algorithm:
      - '{name: ring_all_reduce, optimizer: <sgd|adam>, broadcast: <true|false>}'
      - '{name: tree_all_reduce, every: <2|3>}'
      - '{name: two_level_all_reduce, cluster: <2|4>}'
      - adasum
      - '{name: d_psgd, learning_rate: <0.05|0.1>}'
      - '{name: dsgd, learning_rate: <0.05|0.1>, decay: <0|0.1>}'
      - '{name: dsgt, learning_rate: <0.05|0.1>}'
      - '{name: dinno, rho: <0.1|0.5>, scaling: <1|1.1>}'
      - '{name: extra, learning_rate: <0.05|0.1>}'
      - '{name: d2, learning_rate: <0.05|0.1>}'
      - '{name: next, alpha: <0.1|0.2>, tau: <1|2>}'
      - '{name: prox_pda, beta: <5|6>}'
      - '{name: choco, learning_rate: <0.05|0.1>, gamma: <0.3|0.5>}'
      - '{name: push_sum, learning_rate: <0.05|0.1>}'
      - '{name: matcha, learning_rate: <0.05|0.1>, budget: <0.3|0.7>}'
      - '{name: robust, learning_rate: <0.05|0.1>, aggregator: <median|geometric_median>}'
      - '{name: gossip, learning_rate: <0.05|0.1>, every: <1ms|2ms>}'
      - '{name: ad_psgd, learning_rate: <0.05|0.1>}'
      - local
    peers.mixing: [metropolis, uniform, best]
    peers.compression: [fp16, bf16, 'top_k(0.2)']
  training:
    seed: &seeds ['2', '3']
    seeds.data: *seeds
    seeds.init: *seeds
    seeds.interleaving: *seeds
    seeds.hardware: *seeds
    model: ['{name: mlp, hidden: <[5, 5]|[7, 7]>}']
    dataset: ['{name: digits, limit_test: 10, limit_train: <160|170>}']
    partition: ['{name: dirichlet, alpha: <1|5>}', iid]
    training.rounds: ['11', '13']
    training.max_time: [5ms, 1h]
    training.target_accuracy: ['0.01', '1']
    training.target: ['{metric: loss, at_most: <100|0>}']
    training.not_finite: [stop, skip]
    training.batch_size: ['5', '6']
    training.local: ['{steps: <1|3>}', '{epochs: <2|3>}']
    training.nodes.NODE: ['{steps: <2|3>}', '{epochs: <1|2>}', '{batch_size: <3|4>}', '{optimizer: <sgd(0.02)|sgd(0.03)>}']
    training.optimizer:
      - '{learning_rate: <0.03|0.05>, momentum: <0|0.5>, persistent: <true|false>}'
      - '{momentum: 0.5, nesterov: <true|false>, weight_decay: <0|0.1>}'
      - '{name: adam, beta1: <0.5|0.9>, persistent: <true|false>}'
    training.schedule: *schedules
    training.clip_norm: ['0.04', '0.07']
    training.privacy: ['{max_grad_norm: <0.5|1>, noise_multiplier: <0.5|1>}']
    training.shuffle: *flags
    training.drop_last: *flags
    training.shard_limit: ['9', '11']
    training.proximal_mu: ['0.2', '0.4']
    training.overlap: *flags
    training.update: [gradient, delta, model]
    attacks:
      - '[{by: NODE, attack: {name: sign_flip, scale: <1|3>}, from: <0|5>}]'
      - '[{by: <0.3|0.7>, attack: label_flip, samples: <dealt|drawn>}]'
      - '[{by: NODE, attack: {name: alie, z: <0.5|1>}}]'
  system:
    network.contention: [tcp, fair_share, fifo, none]
    network.lan.profile: &profiles [wifi4, lte, lan-100]
    network.lan.latency: &latencies [2ms, 'uniform(1ms, 5ms)']
    network.lan.bandwidth: &bandwidths [1Mbps, 2Mbps]
    network.lan.up: *bandwidths
    network.lan.down: *bandwidths
    network.lan.loss: &losses ['0.05', '0.3']
    network.lan.shared: &narrow [200kbps, 300kbps]
    network.wan.profile: *profiles
    network.wan.latency: *latencies
    network.wan.bandwidth: *bandwidths
    network.wan.up: *bandwidths
    network.wan.down: *bandwidths
    network.wan.loss: *losses
    network.wan.shared: *narrow
    network.access_links.NODE: ['{bandwidth: <400kbps|500kbps>, up: <400kbps|500kbps>, down: <400kbps|500kbps>}', '{bandwidth: <600kbps|700kbps>}']
    network.links: ['[{between: [NODE, OTHER], latency: <10us|20us>, bandwidth: <50kbps|100Mbps>}]']
    network.cells: ['{attic: [NODE]}', '{attic: [NODE, OTHER]}']
    network.reliable: *flags
    network.resend_after: [1ms, 1s]
    devices.default: &devices [pi-4b, pi-5]
    devices.workers: *devices
    devices.servers: *devices
    devices.nodes.NODE: *devices
    devices.heterogeneity: ['uniform(1, 2)', 'lognormal(0.5)']
    devices.slowdown.NODE: ['1.5', '2']
    hosts.NODE: ['{nodes: [NODE, OTHER], device: <pi-4b|pi-5>}']
    faults.detection: [100us, 200us]
    faults.dropout: ['0.3', '0.6']
    faults.events: ['[{at: <1ms|9ms>, crash: NODE}]', '[{at: 0s, slow_down: {node: NODE, factor: <2|3>}}]']
    faults.messages: ['[{loss: <0.05|0.2>}]', '[{duplicate: <0.1|0.5>, delay: <1ms|2ms>}]']
    injections: ['[{where: all, add: <"uniform(1ms, 3ms)"|"uniform(2ms, 5ms)">, correlation: <0|0.5>}]', '[{where: NODE, slow_down: <2|3>}]']
    traces: ['[{where: NODE, bandwidth: {name: random_walk, min: 1Mbps, max: <2Mbps|3Mbps>}}]']
  evaluation:
    evaluation.every: ['1', '2', 1h]
    evaluation.at_start: *flags
    evaluation.metrics: ['[loss]', '[loss, clients]', '[loss, f1]']
    evaluation.per_node: *flags
    evaluation.before_round: *flags
    evaluation.keep_models: *flags
    evaluation.fine_tune: ['1', '2']
    evaluation.baselines: *flags
    evaluation.best: [val_loss, val_accuracy, val_auroc]
    evaluation.objective: [auroc, balanced_accuracy]
    evaluation.noise_multiplier: ['1', '2']
    evaluation.keep: [last, best]
    evaluation.patience: ['1', '9']
    evaluation.threshold: [f1, balanced_accuracy]
    evaluation.own_models: *flags
  deploy:
    deploy.placement: ['{NODE: pi1}', '{NODE: pi2}']
    deploy.port: ['7000', '7100']
    deploy.data: [push, /srv/data]
    deploy.detection: &timeouts [20s, 30s]
    deploy.heartbeat: [100ms, 200ms]
    deploy.start_timeout: *timeouts
    deploy.lease: *timeouts
    deploy.emulate_network: *flags
    deploy.log: [info, debug]
    deploy.log_format: [text, json]
    python: [one.py, other.py]
    deploy.tls: *flags
    deploy.checkpoint_every: ['2', '3']
    deploy.checkpoint_interval: *timeouts
    deploy.restarts: ['1', '2']
    deploy.members: ['[east, west]', '[north]']
    deploy.min_workers: ['4', '5']
    deploy.max_pause: [500ms, 2s]
    deploy.autostart: [systemd, cron]
    deploy.threads: ['1', '2']
    deploy.paced: *flags
    deploy.metrics_port: ['9000', '9100']
    deploy.noise: [secret, seeded]
