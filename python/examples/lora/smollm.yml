# Three Raspberry Pis, of which one is a straggler. smollm.py registers the learner.
topology: flat(3)
learner: torch
devices: {default: pi-4b, slowdown: {worker3: 3}}
tiers: {global: {policy: fedbuff(2)}}
training: {rounds: 6, batch_size: 2, optimizer: {name: adamw, lr: 0.002}}
evaluation: {every: 3}
