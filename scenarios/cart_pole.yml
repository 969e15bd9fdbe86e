# Federated reinforcement learning: four workers train on their own CartPole episodes, and a server averages their
# policies.
#   hcddl sim scenarios/cart_pole.yml
name: cart_pole
description: federated reinforcement learning, four workers with a cart and a pole each

topology: flat(4)
environment: {name: cart_pole, steps: 200, updates: 20}   # 20 gradient steps on the same episodes
model: {name: mlp, hidden: [32, 32], activation: tanh}    # built twice: the actor, and the critic

training:
  rounds: 20
  batch_size: 500               # whole episodes, up to at least this many steps
  optimizer: {name: adam, learning_rate: 0.01}

tiers:
  global: {policy: fedavg}

devices: {default: pi-4b}
evaluation: {every: 1}

expect: {reward_min: 150}       # of 200: steps that the pole stays up
