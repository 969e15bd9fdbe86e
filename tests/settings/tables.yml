# The tables of docs/compatibility.md. A column is a heading and `--set` options, separated by `; `.

- title: Policies
  kind: policies
  key: tiers.global.policy
  bases: ['']
  columns:
    - &secure [Secure, 'tiers.global.secure={}']
    - &overlay [Overlay, tiers.global.traffic=overlay]
    - &sharded [Sharded, 'topology={name: flat, workers: 8, servers: 2}']
    - &overlap [Overlap, training.overlap=true]
    - &above [Above servers, 'topology={name: tree, fanout: [8, 2]}; tiers.local.policy=fedavg']
    - &dp_sgd [DP-SGD, 'training.privacy={max_grad_norm: 1, noise_multiplier: 1}']
    - &dp_fedavg ['`dp_fedavg`', tiers.global.aggregator=dp_fedavg]
    - ['`top_k`', tiers.global.compression.up=top_k]

- title: Aggregators
  kind: folds
  key: tiers.global.aggregator
  bases: [tiers.global.policy=fedavg]
  columns:
    - *secure
    - *overlay
    - *sharded
    - *above
    - ['`sync`', tiers.global.policy=sync]
    - ['`scaffold`', tiers.global.policy=scaffold]
    - &streaming ['`streaming_diloco`', tiers.global.policy=streaming_diloco]

- title: Selectors
  kind: selectors
  key: tiers.global.selector
  bases: ['tiers.global.policy=fedavg(4)']
  columns: [*secure, *dp_sgd, *dp_fedavg]

- title: Codecs for updates
  kind: codecs
  key: tiers.global.compression.up
  bases: ['']
  columns: [*secure, *overlay, *sharded, *overlap, *streaming, ['`update: model`', tiers.global.update=model]]

- title: Peer algorithms
  kind: peers
  key: peers.algorithm
  bases: ['topology=complete(8)', 'topology=ring(8)']
  columns: [*overlap, *dp_sgd, ['`fp16`', peers.compression=fp16], ['`top_k`', peers.compression=top_k]]

- title: Attacks
  kind: attacks
  key: attacks.0.attack
  bases: ['attacks=[{by: 0.25}]']
  columns: [*secure, *overlay, *sharded, *overlap, [Peers, 'topology=ring(8)']]
