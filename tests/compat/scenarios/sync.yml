# A synchronous server whose optimiser has state, over shards of different sizes.
topology: flat(3)
partition: dirichlet(1.0)
training: {rounds: 150, batch: 8}
tiers: {global: {policy: sync, optimizer: adam}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
