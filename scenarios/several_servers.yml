# Four parameter servers each hold a quarter of the model, so that no single NIC carries all traffic.
# With one server, for comparison: --set topology.servers=1
name: several_servers
topology: {name: flat, workers: 16, servers: 4}
dataset: digits
model: {name: mlp, hidden: [256, 256]}
training: {rounds: 40, batch_size: 32}
tiers: {global: {policy: sync, optimizer: sgd(0.3)}}
network: {lan: {profile: lan-gige}}
devices: {workers: pi-4b, servers: pc}
evaluation: {every: 10}
