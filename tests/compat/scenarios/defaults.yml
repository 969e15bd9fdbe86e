# What the local servers send, and whether they share the line of the workers, differ between releases.
topology: {name: tree, fanout: [2, 2]}
training: {rounds: 160, batch: 8}
tiers: {global: {policy: fedasync}, local: {policy: sync}}
network: {lan: {shared: 10mbit}, wan: {latency: 5ms}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
