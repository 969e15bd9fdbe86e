# As audit.yml, with pretrained models. text.rs writes the files.

scenarios: 24
quick: 2
minimums: {the export has the printed loss: 2}
deployed: 7

base: |
  training: {rounds: 3, batch_size: 2}
  evaluation: {every: 2}
  devices: {workers: fixed(5ms), heterogeneity: 'uniform(1, 3)'}
  deploy: {threads: 1}

shapes:
  - {sets: ['topology=flat(6)', 'tiers.global.policy=<fedavg|sync|fedbuff(2)>'], tiers: [global], groups: [system], drawn: 1}
  - {sets: ['topology=flat(6)'], always: [tiers.global.policy], tiers: [global], groups: [tier], drawn: 0}
  - sets: ['topology={name: tree, fanout: [2, 3]}', 'tiers={global: {policy: fedavg}, local: {policy: fedavg}}']
    tiers: [global, local]
    other: local1
    groups: [uplink]
    drawn: 1
  - {sets: ['topology=complete(6)'], always: [peers.algorithm], node: peer2, other: peer1, groups: [peers], drawn: 0}

features:
  - chance: 1
    of:
      chats:
        sets:
          - 'dataset={name: documents, train: asked.json, test: asked.json, assistant_only: <true|false>, length: <null|8>}'
          - 'model={name: pretrained, from: base, lora: {r: 2, lora_alpha: 8, freeze_a: <true|false>}}'
      labelled text:
        sets:
          - 'dataset={name: documents, train: asked.json, test: asked.json, text: instruction, label: output, classes: [cat, dog, fox]}'
          - 'model={name: pretrained, from: base, train: <head|head, pooling: model|lora>}'
  - chance: 0.3
    of:
      all weights: {excludes: [chats], sets: ['model={name: pretrained, from: base, train: all}']}
  - chance: 0.4
    of:
      quantised base: {excludes: [all weights], sets: ['model.quantise=<8|4>']}
  - chance: 0.4
    of:
      sites: {sets: [sites=sites, 'deploy.data=<local|push>']}
      owners: {sets: [dataset.owner=home, partition=natural]}
  - chance: 0.5
    of:
      DP-SGD: {excludes: [owners], sets: ['training.privacy={max_grad_norm: 1, noise_multiplier: 1}', evaluation.noise_multiplier=0]}
      best round: {sets: [dataset.validation=0.2, 'dataset.time=<null|day>', evaluation.keep=best]}
      restart: {sets: ['faults={detection: 5ms, events: [{at: 12ms, crash: NODE}, {at: 40ms, restart: NODE}]}']}
