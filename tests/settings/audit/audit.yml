# Input of the audit across features, read at run time. The notation is that of ../settings.yml, whose groups it draws from.

scenarios: 120
# One scenario in so many is also deployed on this machine.
deployed: 8
# Few scenarios have a test file, and only their scores can be checked by predictions.
deployed_with_test_file: 2

base: |
  model: {name: mlp, hidden: [6]}
  training: {rounds: 6, batch_size: 8}
  evaluation: {every: 2}
  devices: {workers: fixed(5ms), heterogeneity: 'uniform(1, 3)'}
  deploy: {threads: 1}

# Each has six workers or peers, one for each site.
shapes:
  - {sets: ['topology=flat(6)', 'tiers.global.policy=<fedavg|sync>'], tiers: [global], groups: [training, system], drawn: 1}
  - {sets: ['topology=flat(6)', 'tiers.global.policy=fedavg'], tiers: [global], groups: [tier], drawn: 1}
  - {sets: ['topology=flat(6)'], always: [tiers.global.policy], tiers: [global], groups: [tier, training], drawn: 1}
  - {sets: ['topology={name: flat, workers: 6, servers: 2}'], tiers: [global], groups: [training], drawn: 1}
  - sets: ['topology={name: tree, fanout: [2, 3]}', 'tiers={global: {policy: fedavg}, local: {policy: fedavg}}']
    tiers: [global, local]
    other: local1
    groups: [tier, uplink, training]
    drawn: 1
  - {sets: ['topology={name: tree, fanout: [2, 3]}'], always: [tiers.local.policy], tiers: [local], other: local1, groups: [system], drawn: 1}
  - {sets: ['topology=<ring|complete>(6)'], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers, training], drawn: 1}

# A scenario takes one feature of each group with the group's chance. TIER is the tier above the workers.
# data.rs writes the files. The predictions are for the file or folder `input`.
features:
  - chance: 1
    of:
      digits: {input: digit.csv, sets: ['dataset={name: digits, limit_train: 150, limit_test: 30}']}
      resized digits: {input: photos/cat, sets: ['dataset={name: digits, limit_train: 150, limit_test: 30, resize: [11, 6]}']}
      table: {input: new.csv, sets: ['dataset={name: table, train: train.csv, test: <null|test.csv>, label: <kind|tame>, group: <null|pet>}']}
      regression: {input: new.csv, sets: ['dataset={name: table, train: train.csv, test: <null|test.csv>, target: <mass|[mass, tail]>}']}
      encoded table:
        input: new.csv
        sets:
          - 'dataset={name: table, train: train.csv, test: <null|test.csv>, label: <kind|tame>, time: <null|seen>, bins: 4}'
          - 'dataset.class_weights=<null|sqrt|balanced>'
          - 'model={name: mlp, hidden: [6], dropout: 0.1}'
      written schema:
        input: new.csv
        sets:
          - 'dataset={name: table, train: train.csv, test: <null|test.csv>, label: kind}'
          - >-
            dataset.schema={classes: [cat, dog, fox], features: [{name: mass, type: numeric, mean: 10, std: 5},
            {name: coat, type: categorical, categories: [long, short]}]}
      images: {input: photos/cat, sets: ['dataset={name: folders, directory: photos, classes: [cat, dog, fox]}']}
  - chance: 0.5
    of:
      sites: {sets: [sites=sites, 'deploy.data=<local|push>']}
  - chance: 0.4
    of:
      validation: {sets: [dataset.validation=0.2]}
      best round: {sets: [dataset.validation=0.2, evaluation.keep=best, 'evaluation.patience=<null|1>', 'evaluation.threshold=<null|f1>']}
  - chance: 0.3
    of:
      DP-SGD: {sets: ['training.privacy={max_grad_norm: 1, noise_multiplier: 1, epsilon: <null|12>}']}
      client privacy: {sets: ['tiers.TIER.aggregator={name: <dp_fedavg|dp_ftrl>, clip: 1, noise_multiplier: 0.3}', evaluation.noise_multiplier=0]}
  - chance: 0.25
    of:
      secure aggregation: {sets: ['tiers.TIER.secure={scheme: <pairwise|coded>, threshold: 0.6}']}
  - chance: 0.4
    of:
      crash: {sets: ['faults={detection: 10ms, events: [{at: <1ms|30ms>, <crash|leave>: NODE}]}']}
      restart: {sets: ['faults={detection: <5ms|1s>, events: [{at: 12ms, crash: NODE}, {at: 40ms, restart: NODE}]}']}
      outage: {sets: ['faults={detection: <5ms|1s>, events: [{at: 12ms, link_down: [NODE, OTHER]}, {at: 50ms, link_up: [NODE, OTHER]}]}']}
      lossy messages: {sets: ['faults.messages=[{loss: 0.1, duplicate: <0|0.2>}]']}
  - chance: 0.4
    of:
      baselines: {sets: [evaluation.baselines=true]}
      metrics of each node: {sets: ['evaluation.metrics=[loss, clients]', 'evaluation.per_node=true']}
      target: {sets: ['training.target_accuracy=<0.4|0.9>']}
      time limit: {sets: ['training.max_time=<40ms|70ms>']}
      target on the loss: {sets: ['training.target={metric: loss, at_most: <0.9|1.1>, hold: <1|2>, stop: <true|false>}']}
      huge learning rate: {sets: ['training.optimizer={learning_rate: <30|1.0e+12>}', 'training.not_finite=<stop|skip>']}
      AMSGrad: {sets: ['training.optimizer={name: adam, amsgrad: true, beta2: 0.5, persistent: true}']}
      one evaluation: {sets: ['evaluation={every: 0, at_start: false}']}
  - chance: 0.2
    of:
      profiled devices: {sets: ['devices.workers={name: pc, threads: <1|2>, speed: 0.01, ram: <100MB|1GB>, noise_time: 1us}']}
      correlated latency: {sets: ['injections=[{where: all, add: "pareto(1ms, 1.5)", correlation: 0.9}]']}
  - chance: 0.3
    of:
      minimum of workers: {sets: ['deploy.min_workers=<5|6>', deploy.max_pause=2min]}
