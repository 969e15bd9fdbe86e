# At first the link to the root is slow, so that many local commits wait for each push.
topology: {name: tree, fanout: [1, 2]}
training: {rounds: 150, batch: 8}
tiers: {global: {policy: sync}, local: {policy: async}}
devices: {workers: fixed(200ms)}
injections: [{where: wan, direction: up, add: 1s, until: 3s}]
data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: softmax
evaluation: {every: 25}
