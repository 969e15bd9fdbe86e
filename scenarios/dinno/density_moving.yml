# Seven moving robots learn a floor plan and communicate within 700 pixels, so the graph changes over time. DiNNO's
# full experiment has a radius of 1,500 (which connects all robots), 4,000 rounds and batches of 12,500. robots.csv
# has the positions at that pace, from the authors' waypoints (MIT licence, (c) 2021 Javier Yu). Use `along: data`
# instead to take them from the dataset.
name: density_moving
description: seven robots learn a floor plan, each mixing with those in radio range
topology: {name: moving, radius: 700, csv: robots.csv}
dataset: {name: lidar, online: true, window: 800}
partition: natural              # each robot holds its own scans
model: fourier
training: {rounds: 400, batch_size: 2500}
peers:
  algorithm: d_psgd(0.3)
devices: {default: pi-4b}
evaluation:
  every: 20
  per_node: true
  keep_models: true
  metrics: [loss, consensus_error, disagreement]
