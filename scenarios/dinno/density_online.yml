# DiNNO's online density problem: seven robots drive through a building and jointly learn its floor plan from local
# lidar scans. D-PSGD runs on a complete graph, because a radio range of 1,500 pixels in a plan of 2,167 x 1,608
# almost always connects all robots.
name: density_online
description: seven robots learn a floor plan from lidar scans along their paths, D-PSGD
topology: complete(7)
dataset: {name: lidar, online: true, window: 800}
partition: natural              # each robot holds its own scans
model: fourier
training: {rounds: 400, batch_size: 2500}
peers:
  algorithm: d_psgd(0.3)
devices: {default: pi-4b}
evaluation:
  every: 20
  metrics: [accuracy, loss, consensus_error]
