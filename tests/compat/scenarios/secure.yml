# Secure aggregation, with its keys and shares.
topology: flat(4)
training: {rounds: 30, batch: 8}
tiers: {global: {policy: fedavg, secure: {threshold: 0.7}}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
