# hcddl study scenarios/studies/slow_uplink.yml
study: slow_uplink
question: When the access link of the global server is slow, how much sooner does a tree reach 90 % than a flat server?

scenario:
  topology: flat(8)
  dataset: digits
  model: {name: mlp, hidden: [64]}
  training: {rounds: 60, batch_size: 32, local: {epochs: 1}, optimizer: {learning_rate: 0.1}}
  tiers: {global: {policy: fedavg}}
  devices: {default: pi-4b}

axes:
  shape:
    # Every worker talks to the global server.
    flat: {topology: flat(8), network.lan: {latency: 20ms}}
    # Two local servers near their workers average four each; only they talk to the global one.
    tree:
      topology: {name: tree, fanout: [2, 4]}
      tiers.local: {policy: fedavg}
      network.lan: {latency: 200us}
      network.wan.latency: 20ms
    # The same, but a local server does two rounds of its own for each that it reports.
    tree, every 2nd round:
      topology: {name: tree, fanout: [2, 4]}
      tiers.local: {policy: fedavg, uplink: {push: every(2)}}
      network.lan: {latency: 200us}
      network.wan.latency: 20ms
  # The NIC of the global server, shared by all its traffic.
  devices.nodes:
    1 Gbit/s: {global: {name: pi-4b, nic: lan-gige}}
    100 Mbit/s: {global: {name: pi-4b, nic: lan-100}}
    LTE, 8 up and 20 down: {global: {name: pi-4b, nic: lte}}

seeds: {data: 5, init: 1, interleaving: 5}
target_accuracy: 0.9
