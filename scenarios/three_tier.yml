# Hierarchical federated averaging over three tiers: each edge server averages its workers, each region its
# edges, the root its regions. Settings under `local` hold for all servers below the root; `local-1` (regions)
# and `local-2` (edges) are more specific, a name such as `local3` more specific still.
name: three_tier
description: 2 regions, 3 edge servers in each, 4 workers below each
topology: ../topologies/three_tier.yml
dataset: digits
partition: dirichlet(0.5)       # every worker has its own mix of digits
model: softmax
training:
  rounds: 20
  batch_size: 16
  local: {epochs: 1}
  optimizer: {learning_rate: 0.1}
tiers:
  global: {policy: fedavg}
  local: {policy: fedavg}
  local-2:
    uplink: {push: every(2)}    # an edge server reports after two rounds of its own
network:
  lan: {profile: lan-100}
  wan:
    latency: lognormal(20ms, 0.4)
    bandwidth: 50Mbps           # each server's access link to its parent
devices:
  workers: pi-3b-plus
  servers: pi-5
