# The cost of one straggler in synchronous training, and how much a backup worker recovers. Compare with:
#   --set tiers.global.policy.backup=0      wait for all
#   --set tiers.global.policy=async         never wait
#   --set tiers.global.policy='ssp(3)'      let the fast ones run at most three steps ahead
# The last two apply one gradient at a time, most of them stale, and need a lower learning rate to converge:
#   --set tiers.global.optimizer='sgd(0.1)' --set training.rounds=1000
# With the backup, the run warns that the straggler's data never enters the model.
name: straggler
description: one worker of eight is ten times slower; the server takes the first seven gradients of each round
topology: flat(8)
dataset: digits
model: {name: mlp, hidden: [64]}
training:
  rounds: 300
  max_time: 1h
  target_accuracy: 0.93         # the run ends here, so compare the virtual time
  batch_size: 32
tiers:
  global:
    policy: {name: sync, backup: 1}
    optimizer: sgd(0.5)
devices:
  default: pi-4b
  slowdown: {worker8: 10}       # its compute times are multiplied by this
evaluation: {every: 5}
