# hcddl study scenarios/published/density.yml
study: density
question: Which algorithm lets seven robots with limited radio range learn one map of a building?

scenario:
  topology: {name: moving, radius: 1500, along: data}
  dataset: {name: lidar, online: true, window: 800}
  partition: natural                        # each robot holds its own scans
  model: fourier
  training: {rounds: 4000, batch_size: 1250}  # as published, but with a tenth of the batch size
  devices: {default: pc}
  evaluation: {every: 400, metrics: [loss, consensus_error]}

axes:
  algorithm:
    # As published: rho 0.3, growing by 0.04 % a round, five steps of a fresh Adam whose learning rate falls from 0.001 to 0.0001.
    dinno:
      peers.algorithm: {name: dinno, rho: 0.3, scaling: 1.0004}
      training.local.steps: 5
      training.optimizer: {name: adam, learning_rate: 0.001}
      training.schedule: {name: log, over: 20000, to: 0.1}
    dsgt: {peers.algorithm: dsgt(0.001)}
    dsgd: {peers.algorithm: {name: dsgd, learning_rate: 0.001, decay: 0.001}}

seeds: {data: 1, init: 1, interleaving: 1}
