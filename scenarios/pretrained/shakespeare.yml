# Four Raspberry Pis fine-tune distilgpt2 with LoRA. The first run downloads the model (353 MB).
# hcddl data fetch tinyshakespeare && hcddl sim scenarios/pretrained/shakespeare.yml
topology: flat(4)
model: {name: pretrained, from: distilbert/distilgpt2, lora: {rank: 8}}
dataset: {name: documents, train: tinyshakespeare/input.txt, length: 128, limit_test: 16}
tiers: {global: {policy: fedavg}}
training:
  rounds: 5
  batch_size: 2
  local: {steps: 2}
  optimizer: {name: adamw, learning_rate: 0.003}
devices: {default: pi-4b}
evaluation: {every: 1, metrics: [loss]}
