# Every pair of peers is linked with probability 0.3; redrawn until connected. The seed selects the graph.
name: random
peers: 10
probability: 0.3
seed: 1
