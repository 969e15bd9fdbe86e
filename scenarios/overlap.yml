# Workers overlap computation and communication layer by layer (P3). Four servers on one machine each hold a quarter
# of the model. Compare with `--set training.overlap=false`; for one server, add `--set topology.servers=1 --set
# hosts={}`.
name: overlap
topology: {name: flat, workers: 4, servers: 4}
hosts: {server: {nodes: [global, global2, global3, global4]}}
dataset: digits
model: {name: mlp, hidden: [512, 256]}
training: {rounds: 40, batch_size: 32, overlap: true}
tiers: {global: {policy: sync, optimizer: sgd(0.3)}}
network: {lan: {bandwidth: 100Mbps, latency: 1ms}}
devices: {workers: pi-4b, servers: pc}
