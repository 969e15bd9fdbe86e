name: sync
topology: flat(3)
model: softmax
data:
  name: blobs
  classes: 3
  features: 4
  samples: 120
  test_samples: 60
  spread: 1.0
partition: dirichlet(1.0)
training:
  rounds: 30
  batch: 8
evaluation:
  every: 5
tiers:
  global:
    policy: sync
    optimizer: adam
devices:
  workers: fixed(200ms)
deploy:
  checkpoint_every: 4
  threads: 1
  paced: true
