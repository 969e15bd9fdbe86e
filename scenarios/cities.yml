# Peers in eight cities train over the Internet. Round-trip times come from traces/cities.csv, a synthetic matrix:
# great-circle distances at two thirds of the speed of light, plus detours. Compare with:
#   --set network.latencies.by=random      the same cities for other peers, drawn from the seed
name: cities
description: gossip between eight cities, with a latency for each pair of them
topology: ring(8)
dataset: digits
partition: dirichlet(0.5)
model: {name: mlp, hidden: [64]}
training: {rounds: 200, batch_size: 32}
peers:
  algorithm: d_psgd(0.3)
network:
  lan: {bandwidth: 50Mbps}
  latencies:
    csv: traces/cities.csv
    by: order
    assign: {peer1: stockholm, peer6: frankfurt}
devices: {default: mini-pc}
evaluation: {every: 20}
