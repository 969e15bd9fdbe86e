# Decentralised SGD on a ring.
topology: ring(3)
training: {rounds: 120, batch: 8}
peers: {algorithm: d_psgd(0.1)}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
