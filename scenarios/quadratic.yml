# Each node minimises a quadratic function, and the global optimum is known. One of eight workers is a hundred times
# slower, so its gradients are stale. Try
#   hcddl sim scenarios/quadratic.yml --set tiers.global.policy=async
# which applies every gradient and diverges: the learning rate is too high for that staleness.
# The bound on staleness always cancels the same workers, so the run warns that they never contribute.
description: stale gradients on quadratic functions
topology: flat(8)
learner: quadratic(100, 0, 0.1)
training:
  rounds: 4000
  max_time: 20s
tiers:
  global:
    policy: ringmaster(4)
    optimizer: sgd(0.2)
devices:
  default: {name: fixed, step_time: 10ms}
  slowdown: {worker8: 100}      # its compute times are multiplied by this
evaluation: {every: 500}
expect: {loss_max: 1}
