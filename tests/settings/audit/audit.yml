# Input of the audit across features, read at run time. The notation is that of ../settings.yml, whose groups it draws from.

# In a full sweep, and in the gate.
scenarios: 220
quick: 48
# One scenario in so many is also deployed on this machine. The number shares no factor with that of the shapes.
deployed: 4

# How often an invariant must apply.
minimums:
  predictions on the test rows give every score: 30
  every reader names the true end: 30
  a resumed run is the same run: 30
  a study has the results of its present scenario: 10
  a deployment ends as its simulation and is read back: 10
  predictions give every score of a deployment: 5
  a deployed tree has the weights of its replay: 3
  a synchronous deployment sends what was simulated: 2
  a site sends only what it allows and records: 1

base: |
  model: mlp
  training: {rounds: 12}

# Each has six workers or peers, one for each site.
shapes:
  - {sets: ['topology=flat(6)'], tiers: [global], groups: [training, system]}
  - sets: [&tree 'topology={name: tree, fanout: [2, 3]}', 'tiers={global: {policy: <async|fedasync|fedbuff(2)>}, local: {policy: <sync|fedavg>}}']
    tags: [asynchronous root]
    tiers: [global, local]
    other: local1
    groups: [uplink, training]
  - {sets: ['topology=flat(6)', 'tiers.global.policy=fedavg'], tiers: [global], groups: [tier]}
  - {sets: [*tree, 'tiers={global: {policy: <async|fedasync>}, local: {policy: <async|fedasync|fedbuff(2)>}}'], tags: [any policy], tiers: [global, local], other: local1, groups: [system]}
  - {sets: ['topology=flat(6)'], tags: [any policy], always: [tiers.global.policy], tiers: [global], groups: [training]}
  - {sets: [*tree, 'tiers={global: {policy: fedavg}, local: {policy: fedavg}}'], tiers: [global, local], other: local1, groups: [tier, uplink, training]}
  - {sets: [*tree, 'tiers.local.policy=<async|fedasync|fedbuff(2)|ssp(2)>'], tags: [any policy], tiers: [local], other: local1, groups: [uplink, system]}
  - {sets: ['topology=complete(6)'], tags: [peers], always: [peers.algorithm], node: peer2, other: peer1, groups: [training]}
  - {sets: ['topology={name: flat, workers: 6, servers: 2}'], tags: [sharded], tiers: [global], groups: [training]}
  - {sets: [*tree, 'tiers.global.policy=<async|fedasync>'], tags: [any policy], always: [tiers.local.policy], tiers: [local], other: local1, groups: [system]}
  - {sets: ['topology=ring(6)', 'peers.algorithm=<d_psgd|dinno|gossip|ring_all_reduce>'], tags: [peers], node: peer2, other: peer1, groups: [peers, system]}

# A scenario takes one feature of each group with the group's chance, in proportion to `weight`. It takes none that `excludes` a
# feature above or a tag of the shape; `a + b` stands for both together, and `no a` for the lack of one.
# TIER is the tier above the workers.
# data.rs writes the files. The predictions are for the file or folder `input`.
features:
  - chance: 1
    of:
      digits: {input: digit.csv, sets: ['dataset={name: digits, limit_train: 150, limit_test: 30}']}
      resized digits: {input: photos/cat, sets: ['dataset={name: digits, limit_train: 150, limit_test: 30, resize: [11, 6]}']}
      images: {input: photos/cat, sets: ['dataset={name: folders, directory: photos, classes: [cat, dog, fox]}']}
      held-out rows: {input: new.csv, sets: ['dataset={name: table, train: train.csv, <label: kind|target: mass>, <group: pet|time: seen|group: null>}']}
      table: {weight: 12, input: new.csv, sets: ['dataset={name: table, train: train.csv, test: test.csv, label: <kind|tame>}']}
      regression: {weight: 7, input: new.csv, sets: ['dataset={name: table, train: train.csv, test: test.csv, target: <mass|[mass, tail]>}']}
      encoded table:
        weight: 4
        input: new.csv
        sets:
          - 'dataset={name: table, train: train.csv, test: test.csv, label: <kind|tame>, time: <null|seen>, bins: 4}'
          - 'dataset.class_weights=<null|sqrt|balanced>'
          - 'model={name: mlp, hidden: [6], dropout: 0.1}'
      written schema:
        weight: 7
        input: new.csv
        sets:
          - 'dataset={name: table, train: train.csv, test: test.csv, label: kind}'
          - >-
            dataset.schema={classes: [cat, dog, fox], features: [{name: mass, type: numeric, mean: 10, std: 5},
            {name: coat, type: categorical, categories: [long, short]}]}
  - chance: 0.5
    of:
      sites: {excludes: [digits, resized digits], sets: [sites=sites, 'deploy.data=<local|push>']}
  - chance: 0.5
    of:
      validation: {sets: [dataset.validation=0.2]}
      best round: {excludes: [peers], sets: [dataset.validation=0.2, evaluation.keep=best, 'evaluation.threshold=<null|f1>']}
      early stopping:
        weight: 2
        excludes: [peers, regression, held-out rows]
        sets: [dataset.validation=0.2, 'evaluation={every: 1, patience: <1|2>, keep: <best|best|last>, best: val_accuracy}']
  - chance: 0.4
    of:
      DP-SGD:
        excludes: [table, regression, encoded table, held-out rows]
        sets: ['training.privacy={max_grad_norm: 1, noise_multiplier: 1, epsilon: <null|12>}', 'deploy.noise=<secret|seeded>']
      client privacy:
        excludes: [table, regression, encoded table, held-out rows, any policy, sharded]
        sets: ['tiers.TIER.aggregator={name: <dp_fedavg|dp_ftrl>, clip: 1, noise_multiplier: 0.3}', evaluation.noise_multiplier=0]
  - chance: 0.3
    of:
      secure aggregation: {excludes: [any policy, sharded, client privacy], sets: ['tiers.TIER.secure={scheme: <pairwise|coded>, threshold: 0.6}']}
  # Steps of a known length, so that the faults fall within the run.
  - chance: 0.5
    of:
      crash: {sets: [&paced 'devices.workers=fixed(10ms)', 'faults={detection: 10ms, events: [{at: <1ms|30ms>, <crash|leave>: NODE}]}']}
      restart: {sets: [*paced, 'faults={detection: <5ms|1s>, events: [{at: 12ms, crash: NODE}, {at: 40ms, restart: NODE}]}']}
      server crash:
        weight: 2
        excludes: [peers, sharded]
        sets: [*paced, 'faults={detection: 5ms, events: <[{at: 15ms, crash: OTHER}, {at: 40ms, restart: OTHER}]|[{at: 15ms, crash: global}, {at: 40ms, restart: global}]>}']
      outage: {sets: [*paced, 'faults={detection: <5ms|1s>, events: [{at: 12ms, link_down: [NODE, OTHER]}, {at: 50ms, link_up: [NODE, OTHER]}]}']}
      dropout: {excludes: [peers, sharded], sets: ['faults.dropout=<0.2|{NODE: 0.5}>']}
      lossy messages: {sets: ['faults.messages=[{loss: 0.1, duplicate: <0|0.2>}]']}
  - chance: 0.4
    of:
      metrics of each node: {sets: ['evaluation.metrics=[loss, clients, bytes, train_loss]', 'evaluation.per_node=true']}
  - chance: 0.4
    of:
      baselines: {sets: [evaluation.baselines=true]}
      objective: {sets: ['evaluation.objective=<loss|{minimize: loss}>']}
      target: {weight: 2, excludes: [regression, held-out rows], sets: ['training.target_accuracy=<0.4|0.99>']}
      time limit: {sets: [*paced, 'training.max_time=<40ms|70ms>']}
      target on the loss: {sets: ['training.target={metric: loss, at_most: <0.9|1.1>, hold: <1|2>, stop: <true|false>}']}
      huge learning rate: {sets: ['training.optimizer={learning_rate: <30|1.0e+12>}', 'training.not_finite=<stop|skip>']}
      AMSGrad: {sets: ['training.optimizer={name: adam, amsgrad: true, beta2: 0.5, persistent: true}']}
      one evaluation: {sets: ['evaluation={every: 0, at_start: false}']}
  - chance: 0.2
    of:
      profiled devices: {sets: ['devices.workers={name: pc, threads: <1|2>, speed: 0.01, ram: <100MB|1GB>, noise_time: 1us}']}
      Pareto speeds: {sets: ['devices.heterogeneity=pareto(1.5, 5)']}
      no stragglers: {sets: ['injections=[{where: random(0), slow_down: 3}]']}
      correlated latency: {sets: ['injections=[{where: all, add: "pareto(1ms, 1.5)", correlation: 0.9}]']}
  - chance: 0.3
    of:
      minimum of workers: {excludes: [peers], sets: ['deploy.min_workers=<5|6>', deploy.max_pause=2min]}
  - chance: 0.15
    of:
      emulated network: {sets: [deploy.emulate_network=true]}
      traced nodes: {sets: [deploy.log=debug, 'deploy.log_format=<text|json>']}
      named members: {sets: ['deploy.members=[east, west]']}
      normalized weights:
        excludes: [peers, any policy, client privacy, secure aggregation]
        sets: [tiers.TIER.aggregator=normalized]
  - chance: 0.25
    of:
      evaluation by growth: {excludes: [sites + DP-SGD, early stopping], sets: ['evaluation.every=<3%|40%>']}
      evaluation by duration: {excludes: [sites + DP-SGD, early stopping, peers], sets: ['evaluation.every=<2ms|25ms>']}
  - chance: 0.15
    of:
      hardware seed: {sets: ['devices.heterogeneity=uniform(1, 2)', seeds.hardware=7]}
  - chance: 0.3
    of:
      own levels: {excludes: [no sites, images, written schema, DP-SGD, client privacy], input: site-new.csv, sets: [dataset.site_column=home]}
