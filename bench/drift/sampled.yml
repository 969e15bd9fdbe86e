# What an event costs where few of many clients train: it grows if a server or its policy walks all of them.
name: drift_sampled
topology: flat(5000)
model: softmax
training: {rounds: 100, local: {steps: 1}}
tiers: {global: {policy: {name: fedbuff, concurrency: 50}}}
network: {contention: none}
evaluation: {every: 0, at_start: false}
