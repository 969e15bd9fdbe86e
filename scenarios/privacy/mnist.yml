# DP-SGD on MNIST with the network of TensorFlow Privacy's tutorial: how accurate is a model at an epsilon of 3?
name: private-mnist
topology: flat(1)
dataset: mnist
model:
  name: layers
  layers:
    - {name: conv2d, filters: 16, kernel: 8, stride: 2, padding: 3}
    - relu
    - {name: max_pool, size: 2, stride: 1}
    - {name: conv2d, filters: 32, kernel: 4, stride: 2}
    - relu
    - {name: max_pool, size: 2, stride: 1}
    - linear(32)
    - relu
    - linear(classes)
training:
  rounds: 3000
  batch_size: 256
  privacy: {max_grad_norm: 1.0, noise_multiplier: 0.766, delta: 1.0e-5, epsilon: 3}
tiers: {global: {policy: sync, optimizer: sgd(0.5)}}
evaluation: {every: 250, metrics: [accuracy, loss, epsilon]}
