# The audit of sensor logs, in the notation of audit.yml. logs.rs writes the files.

scenarios: 42
quick: 4
minimums: {predictions on the test rows give the headline: 3}
deployed: 5

base: |
  model: linear
  dataset: {name: table, train: 'log/log.csv*', test: log/later.csv, time: ts, window: 6}
  training: {rounds: 6, batch_size: 8, optimizer: {learning_rate: 0.02}}
  evaluation: {every: 2}
  devices: {workers: fixed(5ms), heterogeneity: 'uniform(1, 3)'}
  deploy: {threads: 1}

shapes:
  - {sets: ['topology=flat(6)', 'tiers.global.policy=fedavg'], tiers: [global], groups: [training, system, tier], drawn: 1}
  - {sets: ['topology=flat(6)'], tags: [any policy], always: [tiers.global.policy], tiers: [global], groups: [tier], drawn: 1}
  - sets: ['topology={name: tree, fanout: [2, 3]}', 'tiers={global: {policy: fedavg}, local: {policy: fedavg}}']
    tiers: [global, local]
    other: local1
    groups: [tier, uplink]
    drawn: 1
  - {sets: ['topology=complete(6)'], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers], drawn: 1}

features:
  - chance: 1
    of:
      forecast:
        input: log/new.csv
        sets: [dataset.forecast=temp, dataset.horizon=2min, 'model=<forecaster(4)|{name: layers, layers: [gru(3), last_step, linear(classes)]}>']
      refit: {input: log/new.csv, sets: [dataset.forecast=temp, dataset.horizon=2min, 'model={name: forecaster, hidden: 4, refit: true}']}
      anomalies: {input: log/new.csv, sets: [dataset.anomalies=true, dataset.label=open, 'model=<mahalanobis|{name: mlp, hidden: [2]}>']}
      classes:
        input: log/new.csv
        sets: [dataset.label=open, 'model={name: layers, layers: ["conv1d(4, 3)", relu, <lstm(3)|global_avg_pool>, linear(classes)]}']
  - chance: 0.6
    of:
      sites: {sets: [sites=sites, 'deploy.data=<local|push>', 'dataset.scaling=<shared|site>']}
  - chance: 0.4
    of:
      best round: {sets: [dataset.validation=0.2, evaluation.keep=best]}
      frozen: {excludes: [classes], sets: [dataset.adapt=false]}
      baselines: {sets: [evaluation.baselines=true]}
      counter: {excludes: [classes], sets: ['dataset.counters=[temp]']}
      held state: {sets: ['dataset.held=[temp]']}
  - chance: 0.25
    of:
      secure aggregation: {excludes: [any policy], sets: ['tiers.TIER.secure={scheme: <pairwise|coded>, threshold: 0.6}']}
  - chance: 0.25
    of:
      restart: {sets: ['faults={detection: <5ms|1s>, events: [{at: 12ms, crash: NODE}, {at: 40ms, restart: NODE}]}']}
