# hcddl study scenarios/published/twenty_pis.yml --timing-only
# The cluster of Holm, Schultz, Moesmand: 20 Raspberry Pi's, One Model (DTU, 2022; github.com/peleiden/federated).
# docs/published-results.md compares the times.
study: twenty_pis
question: How long does a round of FedAvg take on 20 Raspberry Pi 3B?

scenario:
  topology: flat(20)
  # Grey CIFAR-10, 1,250 images for each client.
  dataset: {name: blank, shape: [1, 32, 32], classes: 10, samples: 25000}
  model:
    name: layers
    layers: ["conv2d(16, 3)", relu, "conv2d(32, 3)", relu, max_pool(2), dropout(0.25), linear(64), relu, dropout(0.5), linear(classes)]
    init: torch
  training: {rounds: 3, batch_size: 16, local: {epochs: 1}, optimizer: adam(0.0005)}
  tiers: {global: {policy: fedavg}}
  # The preset of the 3B+ at the 3B's clock rate, 1.2 instead of 1.4 GHz.
  devices: {workers: {name: pi-3b-plus, gflops: 8.57, nic: lan-100}, servers: pc}
  network: {access_links: {global: {bandwidth: 100Mbps}}}

axes:
  devices.workers.nic: [lan-100, wifi4]
  training.local.epochs: [1, 10, 20, 40]

seeds: {data: 1, init: 1, interleaving: 1}
