# As audit.yml, with differential privacy in every scenario.

scenarios: 90
quick: 9
minimums: {one record moves no sum beyond its bound: 2, one client moves no sum beyond its bound: 1}
deployed: 7

base: |
  model: {name: mlp, hidden: [6]}
  training: {rounds: 4, batch_size: 8}
  devices: {workers: fixed(5ms), heterogeneity: 'uniform(1, 3)'}
  deploy: {threads: 1}

shapes:
  - {sets: ['topology=flat(6)', 'tiers.global.policy=<fedavg|sync|fedavg(3)>'], tiers: [global], groups: [training], drawn: 1}
  - {sets: ['topology=flat(6)', 'tiers.global={policy: fedavg(3), select: <poisson|uniform>}'], tiers: [global], groups: [system], drawn: 1}
  - sets: ['topology={name: tree, fanout: [2, 3]}', 'tiers={global: {policy: fedavg}, local: {policy: fedavg}}', 'deploy.noise=<secret|seeded>']
    tiers: [global, local]
    other: local1
    groups: [uplink]
    drawn: 1
  - {sets: ['topology=complete(6)'], tags: [peers], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers], drawn: 1}

features:
  - chance: 1
    of:
      table:
        input: new.csv
        sets:
          - 'dataset={name: table, train: train.csv, test: <null|test.csv>, label: kind, group: <null|pet>, owner: vet}'
          - 'dataset.schema={classes: [cat, dog, fox], features: [{name: mass, mean: 10, std: 5}, {name: age, mean: 7, std: 4}]}'
          - 'dataset.class_weights=<null|{cat: 0.5}>'
          - 'evaluation.metrics=<[accuracy]|[auroc, f1, epsilon]>'
          - 'partition=<iid|natural|{name: dirichlet, alpha: 9, balance: false, min_size: 1}>'
      regression:
        input: new.csv
        sets:
          - 'dataset={name: table, train: train.csv, test: <null|test.csv>, group: <null|pet>}'
          - 'dataset.schema={targets: [{name: mass, mean: 10, std: 5}], features: [{name: tame, type: boolean}]}'
          - 'evaluation.metrics=[loss, r2]'
          - 'partition={name: <iid|quantity, beta: 20, min_size: 1>, test_share: <null|0.2>}'
      images: {input: photos/cat, sets: ['dataset={name: folders, directory: photos, classes: [cat, dog, fox]}']}
      text:
        sets:
          - 'dataset={name: documents, train: notes.jsonl, length: 4, group: <null|pet>, test_fraction: 0.2}'
          - 'model={name: pretrained, from: base}'
          - 'training.local={steps: 1}'
  - chance: 0.5
    of:
      sites: {sets: [sites=sites, 'deploy.data=<local|push>', 'evaluation.every=<0|2>']}
  - chance: 0.3
    of:
      validation: {sets: [dataset.validation=0.3]}
  - chance: 1
    of:
      DP-SGD: {sets: ['training.privacy={max_grad_norm: 1, noise_multiplier: 2}']}
      privacy budget: {sets: ['training.privacy={max_grad_norm: 1, <noise_multiplier: 2, epsilon: 3|noise_multiplier: 2, epsilon: 12|epsilon: 3|epsilon: 12>}']}
      client privacy:
        sets:
          - 'tiers.TIER.aggregator={name: <dp_fedavg|dp_ftrl|dp_fedavg, quantile: 0.5>, clip: 0.001, noise_multiplier: 0.3}'
          - evaluation.noise_multiplier=0
  - chance: 0.2
    of:
      restart: {sets: ['faults={detection: 5ms, events: [{at: 12ms, crash: NODE}, {at: 40ms, restart: NODE}]}']}
  - chance: 0.15
    of:
      time limit: {sets: ['training.max_time=<40ms|70ms>']}
