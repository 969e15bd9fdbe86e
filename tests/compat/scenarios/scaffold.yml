# Workers and server keep control variates.
topology: flat(3)
partition: dirichlet(1.0)
training: {rounds: 60, batch: 8, local: {steps: 3}}
tiers: {global: {policy: scaffold}}
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
