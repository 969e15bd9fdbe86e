# Default FedAvg with eight Raspberry Pis that share one WiFi cell and have skewed classes.
topology: flat(8)
dataset: digits
partition: dirichlet(0.3)
model: {name: mlp, hidden: [32]}
training: {rounds: 200, target_accuracy: 0.9}
tiers: {global: {policy: fedavg}}
network: {lan: {profile: wifi4}}
devices: {workers: pi-4b, servers: pc}
evaluation: {every: 1}
