# Split learning over TCP that is followed packet by packet.
topology: flat(3)
training: {rounds: 100, batch: 8, split: 1, local: {steps: 3}}
network: {contention: {name: tcp, resolution: packets}, lan: {rate: 1mbit}}
model: {name: mlp, hidden: [4]}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
evaluation: {every: 25}
