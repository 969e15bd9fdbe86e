# Ring all-reduce with momentum, interrupted in the middle of an exchange.
topology: ring(3)
training: {rounds: 80, batch: 8}
peers: {algorithm: {name: ring_all_reduce, optimizer: momentum}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
