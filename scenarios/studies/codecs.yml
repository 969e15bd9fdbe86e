# hcddl study scenarios/studies/codecs.yml (Fashion-MNIST in HCDDL_DATA)
study: codecs
question: Which update compression reaches an accuracy of 0.75 soonest, and with the least traffic, on slow and fast links?

scenario:
  topology: flat(4)
  dataset: {name: fashion_mnist, limit_test: 2000}
  model: lenet
  training: {rounds: 600, target_accuracy: 0.75, batch_size: 32}
  tiers: {global: {policy: sync, optimizer: sgd(0.1)}}
  network: {lan: {latency: 5ms, bandwidth: 10Mbps}}
  devices: {workers: pi-4b, servers: pc}

axes:
  network.lan.bandwidth:
    1 Mb/s: 1Mbps
    10 Mb/s: 10Mbps
    100 Mb/s: 100Mbps
  tiers.global.compression.up:
    none: null
    fp16: fp16
    top_k .01: top_k(0.01)
    random_k .05: random_k(0.05)
    two_bit: {name: two_bit, threshold: 0.02}
    sign: sign
    qsgd: qsgd
    terngrad: terngrad
    natural: natural
    power_sgd: power_sgd
    bi_sparse: bi_sparse
    by_size: by_size

seeds: {data: 3, init: 1, interleaving: 1}
target_accuracy: 0.75
