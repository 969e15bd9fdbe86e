# A configuration in the format of the original HCDDL.
---
num_server_rounds: 100
target_accuracy: 0.9
batch_size: 32

arch: hierarchical
global_server:
  aggr_type: sync
  local_servers:
    - type: async
      num_workers: 2
    - type: async
      num_workers: 2
...
