# Default FedAvg with eight Raspberry Pis behind slow wide-area links.
topology: flat(8)
dataset: digits
model: {name: mlp, hidden: [32]}
training: {rounds: 200, target_accuracy: 0.9}
tiers: {global: {policy: fedavg}}
network:
  lan: {bandwidth: 2Mbps, latency: 40ms}
  access_links: {global: {bandwidth: 10Mbps}}
devices: {workers: pi-4b, servers: pc}
evaluation: {every: 1}
