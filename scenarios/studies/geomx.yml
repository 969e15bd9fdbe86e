# hcddl study scenarios/studies/geomx.yml (MNIST in HCDDL_DATA)
# The demo of GeoMX's README, two parties of two workers, on a link of 50 Mb/s and 20 ms between the parties and the global server.
study: geomx
question: Which GeoMX technique reaches an accuracy of 0.97 soonest, and with the least traffic, over a slow WAN link?

scenario:
  topology: {name: tree, fanout: [2, 2]}
  dataset: {name: mnist, limit_test: 2000}
  model: geomx_cnn
  training: {rounds: 1500, target_accuracy: 0.97, batch_size: 32}
  tiers:
    local: {policy: sync, aggregator: sum}
    global: {policy: sync, aggregator: sum, optimizer: {name: adam, learning_rate: 0.001, eps: 1.0e-8}}
  network:
    lan: {profile: lan-gige}
    wan: {latency: 20ms, bandwidth: 50Mbps}
  devices: {default: pc}

axes:
  way:
    FSA: {training.update: gradient}
    MixedSync: {tiers.global.policy: async}
    MixedSync, DC-ASGD: {tiers.global: {policy: dc_asgd, optimizer: sgd(0.05)}, tiers.local: {policy: sync}}
    HFA:
      tiers.local: {policy: 'hfa(20, 10)'}
      tiers.global: {policy: hfa}
      training.optimizer: {name: adam, learning_rate: 0.001}
    FP16: {tiers.global.compression: {up: fp16, down: fp16}}
    2-bit: {tiers.global.compression.up: two_bit(0.5)}
    Bi-Sparse: {tiers.global.compression.up: bi_sparse(0.01)}
    MPQ: {tiers.global.compression.up: by_size}
    MultiGPS, 2 servers: {topology.global_servers: 2}
    TSEngine, way down: {tiers.global.traffic: relay}
    TSEngine, both ways: {tiers.global.traffic: overlay}
    DGT: {tiers.global.compression.up: dgt(0.8)}
    FSA, 1 % loss: {network.wan.loss: 0.01}
    DGT, 1 % loss: {network.wan.loss: 0.01, tiers.global.compression.up: dgt(0.8)}
    DGT of a fifth, 1 % loss: {network.wan.loss: 0.01, tiers.global.compression.up: dgt(0.2)}

seeds: {data: 3, init: 1, interleaving: 1}
target_accuracy: 0.97
