# Two rooms of six workers. Only worker7 has a fast link to the server's room; the others in its room are reached at 5
# Mb/s. Workers that relay models and sum updates find the fast path (TSEngine). Compare with direct traffic:
#   --set tiers.global.traffic=broadcast
name: two_rooms
topology: flat(12)
dataset: digits
model: {name: mlp, hidden: [256, 256]}
training: {rounds: 60, batch_size: 32}
tiers: {global: {policy: sync, traffic: overlay, optimizer: sgd(0.3)}}
network:
  lan: {bandwidth: 100Mbps, latency: 1ms}
  bandwidths:
    names: [global, worker1, worker2, worker3, worker4, worker5, worker6, worker7, worker8, worker9, worker10, worker11, worker12]
    rows:
      - [null, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, null, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, 100Mbps, null, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, 100Mbps, 100Mbps, null, 100Mbps, 100Mbps, 100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, 100Mbps, 100Mbps, 100Mbps, null, 100Mbps, 100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, null, 100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, null, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps]
      - [100Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, null, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps]
      - [5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 100Mbps, null, 100Mbps, 100Mbps, 100Mbps, 100Mbps]
      - [5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 100Mbps, 100Mbps, null, 100Mbps, 100Mbps, 100Mbps]
      - [5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 100Mbps, 100Mbps, 100Mbps, null, 100Mbps, 100Mbps]
      - [5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, null, 100Mbps]
      - [5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 5Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, 100Mbps, null]
devices: {workers: pi-4b, servers: pc}
