# UCI Heart Disease (Janosi, Steinbrunn, Pfisterer, Detrano; CC BY 4.0), with a folder for each hospital.
topology: flat(4)
sites: heart
dataset:
  name: table
  label: disease
  # Round clinical values, not statistics of the rows.
  schema:
    classes: ['no', 'yes']
    features:
      - {name: age, mean: 55, std: 10}
      - {name: sex, mean: 0.5, std: 0.5}
      - {name: cp, mean: 3, std: 1}
      - {name: trestbps, mean: 130, std: 20}
      - {name: fbs, mean: 0, std: 1}
      - {name: thalach, mean: 140, std: 25}
      - {name: exang, mean: 0.5, std: 0.5}
      - {name: oldpeak, mean: 1, std: 1}
model: {name: softmax, init: normal(0.01)}
training:
  rounds: 100
  batch_size: 256
  local: {steps: 1}
  optimizer: {learning_rate: 0.3}
  privacy: {max_grad_norm: 1, noise_multiplier: 20, epsilon: 1}
tiers: {global: {policy: fedavg, secure: {threshold: 0.75}}}
deploy: {data: local}
