# Asynchronous clusters under a synchronous root, on real handwritten digits, in seconds:
#   hcddl sim scenarios/quickstart.yml
name: quickstart
description: two asynchronous clusters of four Raspberry Pis under a synchronous global server

# global
# ├── local1 ── worker1..worker4
# └── local2 ── worker5..worker8
topology: {name: tree, fanout: [2, 4]}

dataset: digits                 # built-in 8x8 handwritten digits
partition: iid                  # every worker holds a random eighth; try dirichlet(0.3)
model: {name: mlp, hidden: [64]}

training:
  rounds: 40                    # commits of the global server
  batch_size: 32
  local: {epochs: 1}            # local epochs per update
  optimizer: {learning_rate: 0.1, momentum: 0.9}

tiers:
  local:                        # local1 and local2
    policy: fedasync            # mixes in each worker's model as it arrives, stale ones with less weight
    uplink:
      push: every(8)            # after 8 commits sends its change to the global server,
      send: delta
      wait: true                # and its workers wait for the answer
  global:
    policy: fedavg              # waits for both clusters, then takes their mean

network:
  lan: {profile: lan-gige}      # worker to local server
  wan: {profile: wan-eu}        # local server to global server

devices:
  workers: pi-4b
  servers: pc
  heterogeneity: uniform(1, 2)  # some Pis are up to twice as slow as others

evaluation: {every: 2}

expect:
  accuracy_min: 0.93
  no_lost_update: true
