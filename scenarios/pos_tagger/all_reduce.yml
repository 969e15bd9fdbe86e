# 12 Raspberry Pis without a server: gradients are averaged around a ring and every replica makes the same step of Adam, as
# PyTorch's DistributedDataParallel does
name: pos_all_reduce
description: the part-of-speech tagger on 12 replicas, gradients averaged
topology: ring(12)
dataset: ud_english_ewt
partition: iid
model: gru_tagger
training:
  rounds: 45                    # 5 epochs of 9 steps
  batch_size: 128
peers:
  algorithm: {name: ring_all_reduce, optimizer: {name: adam, learning_rate: 0.001, eps: 1.0e-8}}
network:
  lan: {profile: lan-gige}
devices: {default: pi-4b}
evaluation: {every: 9}
