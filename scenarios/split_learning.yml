# Split learning: workers hold the first layer and the server holds the rest, so no image leaves its worker. Here all
# workers train in parallel (SplitFed). Alternatives:
#   --set training.split=1          workers take turns
#   --set training.split=u_shaped   the same, and they keep the last layer and their labels too
#   --set training.split=vertical   each worker holds a third of every image, and the first holds the labels
name: split_learning
topology: flat(3)
dataset: digits
model: {name: mlp, hidden: [64, 32]}
training:
  rounds: 60
  batch_size: 32
  split: together(1)
  local: {steps: 4}
  optimizer: {learning_rate: 0.1, momentum: 0.9}
devices: {workers: pi-4b, servers: pc}
evaluation: {every: 10}
