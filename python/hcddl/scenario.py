"""Scenarios built in code. Generated from the schema by generate.py: `hcddl schema` is the same for YAML.

Every key may be left out but `topology`, and `model` or `learner`.
"""

from __future__ import annotations

from typing import Any, TypedDict, Union

Choice = Union[str, dict[str, Any]]
"""A name (`"sync"`), a name with its first options (`"ssp(3)"`) or a dictionary (`{"name": "ssp", "slack": 3}`)."""


class Seeds(TypedDict, total=False):
    """Seeds of independent sources of randomness."""
    data: Union[int, None]
    """Partition of the data, order of the samples. Default: `seed`."""
    init: Union[int, None]
    """Initial parameters. Default: `seed`."""
    interleaving: Union[int, None]
    """Everything that moves events in time: latency, jitter, loss, client sampling. Default: `seed`."""


class Local(TypedDict, total=False):
    """How much a node trains before it answers: one of the two. Default: one step where gradients are sent,
    one epoch where deltas or models are. Gradients are all taken at the model that the node got, so that more
    steps are a larger batch there."""
    steps: Union[int, None]
    """Gradient steps (batches)."""
    epochs: Union[int, None]
    """Passes over the node's shard."""


class OwnWork(TypedDict, total=False):
    """What a single node does otherwise; what is not given is as for all."""
    steps: Union[int, None]
    """Gradient steps (batches) before it answers."""
    epochs: Union[int, None]
    """Passes over its shard before it answers, in the place of steps."""
    batch: Union[int, None]
    """Samples in its batches."""
    optimizer: Union[Choice, None]
    """Its local optimiser: a choice (`hcddl list local-optimizers`). The modelled time of its steps is that
    with `training.optimizer`."""


class Privacy(TypedDict, total=False):
    """What a node does to keep its samples private."""
    clip: float
    """C: largest Euclidean norm of one sample's gradient; a longer one is shortened."""
    noise: float
    """sigma: standard deviation of the noise on the sum of these gradients, in units of `clip`."""
    delta: float
    """delta: how often the promise may fail; well below one by the number of samples."""
    epsilon: Union[float, None]
    """The budget: the run ends before the metric `epsilon` of any node exceeds it. Default: no limit."""
    accountant: str
    """How epsilon is worked out: `rdp`, or `pld`, which allows for more steps and takes longer."""


class Training(TypedDict, total=False):
    """How long and how training goes."""
    rounds: Union[int, None]
    """Ends the run after so many commits of the root: rounds of a synchronous server, updates of an
    asynchronous one, rounds of every peer. Default: 100 when neither `max_time` nor `target_accuracy` is
    given, else no limit."""
    max_time: Union[Union[str, float], None]
    """Ends the run at this virtual time, a duration as in `10min`. Default: no limit."""
    target_accuracy: Union[float, None]
    """Ends the run when the test accuracy, from 0 to 1, reaches this at an evaluation. Default: no target."""
    batch: int
    """Samples in a batch. In an environment a batch is whole episodes, so many that they have as many
    samples; default there: 1000."""
    local: Local
    """How much a node trains before it answers. Default: one step where gradients are sent, one epoch where
    deltas or models are."""
    nodes: dict[str, OwnWork]
    """Single nodes that train otherwise, by their names, as in `worker3: {epochs: 5, batch: 16}`."""
    optimizer: Choice
    """The workers' local optimiser: a choice (`hcddl list local-optimizers`); options without a name are
    those of `sgd`. Without effect where workers send plain gradients."""
    schedule: Choice
    """How the local optimiser's learning rate changes: a choice (`hcddl list schedules`) that gives a factor
    for each of a node's own steps. Without effect where workers send plain gradients."""
    clip_norm: Union[float, None]
    """Largest Euclidean norm of a gradient; longer ones are shortened to it. Bounds the gradient of each
    batch's loss, or the gradient that a worker sends. Default: no limit."""
    privacy: Union[Privacy, None]
    """Keeps single samples private by DP-SGD, as in `{clip: 1.0, noise: 1.1}`: samples are drawn anew for
    each batch, each one's gradient is shortened, and noise is added to their sum. Default: none."""
    not_finite: str
    """What becomes of a training job whose loss or parameters are not finite: `stop` ends the run, `skip`
    drops the update and goes on with the node's next batches."""
    shuffle: bool
    """Whether a node shuffles its shard anew each epoch."""
    drop_last: bool
    """Whether the last, smaller batch of an epoch is dropped."""
    shard_limit: Union[int, None]
    """Samples kept of each shard, the first ones. Default: all."""
    proximal: float
    """Factor mu of FedProx's proximal term mu/2 |x - x0|^2 in the local loss; 0 for none."""
    split: Union[Choice, None]
    """How the model is split between workers and their server: a choice (`hcddl list splits`). A number alone
    means split learning: so many of the first layers lie with the workers, who take turns of `local` steps.
    The server's policy then means nothing. Default: each worker has the whole model."""
    overlap: bool
    """Whether workers compute some layers at a time: what is ready of the gradient goes out while the layers
    below are computed, and the next step begins when the first layers are there (P3). The weights are the
    same. Peers of an all-reduce exchange the gradients of the last layers while they compute those of the
    first."""
    init_from: Union[str, None]
    """A safetensors file to start from, relative to this file. Default: a random initialisation."""
    update: Union[str, None]
    """What workers send: `gradient`, `delta` or `model`; for all tiers that do not set it themselves.
    Default: as the policy needs."""


class Evaluation(TypedDict, total=False):
    """What is measured, and when."""
    every: int
    """Commits of the root (or rounds of the peers) between two evaluations; 0 for only the end."""
    at_start: bool
    """Whether the untrained model is evaluated too."""
    metrics: list[str]
    """What is measured: names of metrics (`hcddl list metrics`). Default in an environment: reward, loss."""
    per_node: bool
    """Whether each peer's own model is evaluated too, with the least, mean and greatest of their values."""
    before_round: bool
    """Whether a round is evaluated by the models that it begins with, as DiNNO does: version k is what round
    k, counted from 0, begins with, so this adds an evaluation one version before the last."""
    keep_models: bool
    """Whether every model that is evaluated is kept, in `models/VERSION.safetensors`: a tensor for each node.
    Simulations only."""
    fine_tune: int
    """Steps that each client of a server makes from the common model, on its own samples and beside the run,
    before the metric `clients` looks at it: what a model is worth that everybody fits to himself."""
    best: str
    """Which evaluated model is kept as the best one, if the data has a validation split: that of the least
    `val_loss` or of the highest `val_accuracy`."""


class Secure(TypedDict, total=False):
    """Secure aggregation: a server learns the mean of its children's updates and no single one."""
    threshold: float
    """The part of the children that must answer for a sum to be unmasked, above 0.5 to 1. Fewer are needed
    where many get lost, more where some may side with the server."""
    range: float
    """Values of an update beyond this are cut: sums are of whole numbers, whose steps are as fine as this
    allows."""
    scheme: str
    """How the server gets rid of the masks: `pairwise` or `coded`."""


class Uplink(TypedDict, total=False):
    """What a local server pushes to its parent."""
    push: Union[Choice, None]
    """`every(k)`: after every k-th commit. `on_request`: when the parent has sent a model and at least one
    update has arrived since the last push. Default: `on_request` at an asynchronous local server of gradients
    below a server with rounds (as in the older HCDDL), else `every(1)`."""
    send: Union[str, None]
    """What it pushes: `gradient` (the combined gradients since the last push), `delta` (its model minus the
    parent's) or `model`. Default: `gradient` where its children send gradients, unless it has an `optimizer`
    or its parent's policy brings one for changes of models (`fedadam`); `model` where its parent's policy is
    about models (`fedasync`), else `delta`."""
    wait: Union[bool, None]
    """Whether its children wait until the parent has answered a push. Default: true for a policy with rounds,
    else false."""
    window: Union[int, None]
    """Pushes that may wait for an answer of the parent (its next model), 1 or more. While there are so many,
    the server goes on and merges what it commits into the next push. Default: 1."""
    adopt: Union[float, None]
    """How much of the parent's model it takes: 1 replaces its own, 0 ignores the parent's. Default: 1."""


class Compression(TypedDict, total=False):
    """What travels instead of raw values."""
    up: Union[Choice, None]
    """Codec of updates from the children: a choice (`hcddl list codecs`). Default: raw f32."""
    down: Union[Choice, None]
    """Codec of models to the children: a choice (`hcddl list codecs`). Default: raw f32."""


class Tier(TypedDict, total=False):
    """Settings of a server."""
    policy: Union[Choice, None]
    """When and how it commits: a choice (`hcddl list policies`). Default: `sync`."""
    select: Union[Choice, None]
    """Who takes part in a round of a policy that takes only some of its children (`clients`, `fraction`): a
    choice (`hcddl list selectors`). Default: `uniform`."""
    fold: Union[Choice, None]
    """How it combines updates: a choice (`hcddl list folds`). Default: the policy's usual one."""
    optimizer: Union[Choice, None]
    """How it applies the combined update to its model: a choice (`hcddl list optimizers`). Default: the
    policy's usual one; none at a local server that sends gradients, since it forwards the combined gradient
    and leaves its model alone."""
    schedule: Union[Choice, None]
    """How its optimiser's steps change in length: a choice (`hcddl list schedules`) that gives a factor for
    each of its commits, which count as steps and as epochs. Default: `constant`."""
    update: Union[str, None]
    """What its children send: `gradient`, `delta` or `model`. Default: as the policy needs."""
    max_norm: Union[float, None]
    """Largest Euclidean norm of a child's update (of a model: of its change); a longer one is shortened to
    it. It bounds what a broken or hostile child can do. Default: no limit; values that are not finite are
    refused anyway."""
    whole_below: Union[int, None]
    """Where several servers hold the root's model (`servers` of the topology `flat`, `global_servers` of
    `tree`): a tensor of fewer values lies whole at one of them, a longer one is cut between all
    (`MXNET_KVSTORE_BIGARRAY_BOUND`, there 1000000). Default: 1000."""
    secure: Union[Secure, None]
    """Secure aggregation (Bonawitz et al. 2017), as in `{threshold: 0.67}`: the server learns the mean of its
    workers' updates and no single one. Default: none."""
    traffic: Union[str, None]
    """How children get the new model: `broadcast` (the server sends it when its policy says so), `pull` (it
    says that it is ready, and each child asks), `relay` (the server sends it to some, who pass it on) or
    `overlay` (the same, and children add up their updates on the way to the server). Default: `broadcast`."""
    uplink: Uplink
    """What a local server pushes to its parent."""
    compression: Compression
    """What travels instead of raw values."""


class Peers(TypedDict, total=False):
    """Settings of decentralised training."""
    algorithm: Choice
    """How peers mix: a choice (`hcddl list peers`)."""
    mixing: Union[str, list[list[float]]]
    """What weight a peer gives its neighbours' models: `metropolis`, `uniform`, `max_degree` or `best`, by
    the graph; or a CSV file with a row and a column for each peer, in their order (or its rows here)."""
    compression: Union[Choice, None]
    """Codec of what peers exchange: a choice (`hcddl list codecs`). Whole models take `fp16` or `bf16`, the
    differences of `choco` any. Default: raw f32."""


class Link(TypedDict, total=False):
    """A kind of link. Where a profile is given, the other settings override it."""
    profile: Union[Choice, None]
    """Where unset values come from: a choice (`hcddl list links`). Default: as the machine's network card."""
    latency: Union[Choice, None]
    """One-way latency: a duration as in `20ms`, or a choice (`hcddl list latencies`)."""
    rate: Union[Union[str, float], None]
    """Rate in both directions, as in `50mbit`."""
    up: Union[Union[str, float], None]
    """Rate towards the network; wins over `rate`."""
    down: Union[Union[str, float], None]
    """Rate from the network; wins over `rate`."""
    loss: Union[float, None]
    """Probability that a packet is lost, from 0 to below 1. On a reliable lane that costs time, no message."""
    shared: Union[Union[str, float], None]
    """Rate of one line that all these links share, as in `1gbit`. Default: no shared line; in `wan`, unless
    it has a rate or a profile, that of `lan`."""


class Line(TypedDict, total=False):
    """The line of one machine, which all its transfers share. What is not set stays as it would be."""
    rate: Union[Union[str, float], None]
    """Rate in both directions, as in `1gbit`."""
    up: Union[Union[str, float], None]
    """Rate towards the network; wins over `rate`."""
    down: Union[Union[str, float], None]
    """Rate from the network; wins over `rate`."""


class Matrix(TypedDict, total=False):
    """A quantity between each two of a number of places, and which node is at which place."""
    csv: Union[str, None]
    """The matrix in a file, relative to the scenario's: n lines of n values, with or without names in the
    first line, the first column or both; or a line for each pair (King: `a b rtt_us`; WonderNetwork:
    `source,destination,..,avg` in milliseconds of a round trip). The corner of the heading, or the name of
    the column, may tell what it is: `rtt_ms`, `latency_us`, `rate_mbit`."""
    unit: Union[str, None]
    """The unit of values that have none, where the file does not say: `ms`, `mbit`."""
    round_trip: Union[bool, None]
    """Whether latencies are there and back, of which half is used; must be told unless the file says `rtt` or
    `latency`."""
    by: Union[str, None]
    """Which place a node is at, unless `assign` says so. Default: `order`, if there are enough places."""
    assign: dict[str, Any]
    """Places of single nodes: a name of the matrix, or a number from 0."""
    names: list[str]
    """The same here: the places' names. Default: numbers from 0."""
    rows: list[list[Any]]
    """The same here: from each place, in order, to each; a quantity with its unit, `null` where nothing is
    known."""


class Platform(TypedDict, total=False):
    """Machines and links as a platform file of SimGrid describes them (version 4; zones of routing `Full`,
    `host`, `link`, `route`, `cluster`). They take the place of `hosts` and of the other links here; `devices`
    say what else a machine is."""
    file: Union[str, None]
    """The file, relative to the scenario's."""
    xml: Union[str, None]
    """The same here: its XML."""
    by: Union[str, None]
    """Which host a node is on, unless `assign` says so. Default: `order`, if there are enough hosts."""
    assign: dict[str, Any]
    """Hosts of single nodes: a name, or a number from 0."""


class LinkOverride(TypedDict, total=False):
    """A link with settings of its own."""
    between: list[str]
    """The two nodes: a server and its child, or two neighbouring peers."""
    latency: Union[Choice, None]
    """One-way latency: a duration as in `20ms`, or a choice (`hcddl list latencies`)."""
    rate: Union[Union[str, float], None]
    """What one transfer on this link cannot exceed, as in `50mbit`."""
    loss: Union[float, None]
    """Probability that a packet is lost, from 0 to below 1."""


class Network(TypedDict, total=False):
    """Links and contention."""
    contention: Choice
    """How concurrent transfers share rates: `tcp` (queues, and windows of connections that stay open),
    `fair_share` (all alike at each moment; `fair_share(0.35)` is unfair, by the standard deviation of the
    logarithm of a transfer's weight), `fifo` (one after the other) or `none` (transfers do not disturb each
    other)."""
    lan: Link
    """Links that end in a worker or a peer, and each machine's network card."""
    wan: Link
    """Links between servers. What is not set is as in `lan`; a `rate`, `up` or `down` of its own, or a
    `profile`, gives each local server a separate access line to its parent."""
    lines: dict[str, Line]
    """Machines whose line is faster or slower than that of `lan`, by the name of a node on them: `{global:
    {rate: 1gbit}}`."""
    cells: dict[str, list[str]]
    """Cells of WiFi by name, each with the nodes whose machines are stations of it: `{attic: [worker1,
    worker2]}`. All stations of a cell share its one medium, sending and receiving; what goes from station to
    station crosses it twice. Default: all machines with the same kind of WiFi card are one cell."""
    latencies: Union[Matrix, None]
    """One-way latencies between places, which take the place of those of `lan` and `wan`."""
    rates: Union[Matrix, None]
    """What one transfer from one place to another cannot exceed."""
    platform: Union[Platform, None]
    """Machines and links from a platform file of SimGrid."""
    links: list[LinkOverride]
    """Single links with settings of their own."""
    reliable: Union[bool, None]
    """Resend each message until it is acknowledged. Default: true when `faults.messages` can lose or repeat
    messages, else false."""
    resend_after: Union[str, float]
    """First wait for an acknowledgement before a resend, a duration; doubles each time."""


class ListedDevice(TypedDict, total=False):
    """A device of a list. What is not said is as `devices` has it."""
    id: Union[str, None]
    """Its name, for readers."""
    compute_ms: Union[float, None]
    """Milliseconds that the forward pass of one sample takes. A gradient step takes three times that for each
    sample of a batch, as in FedScale (Lai et al., ICML 2022)."""
    gflops: Union[float, None]
    """Sustained Gflop/s of training."""
    rate: Union[Union[str, float], None]
    """Rate of its line in both directions, as in `5mbit`."""
    up: Union[Union[str, float], None]
    """Rate towards the network; wins over `rate`."""
    down: Union[Union[str, float], None]
    """Rate from the network; wins over `rate`."""


class DeviceList(TypedDict, total=False):
    """A list of devices, as FedScale has them, one for each worker or peer."""
    file: Union[str, None]
    """CSV with a heading, or JSON (a list of maps, or a map of them by name), relative to the scenario's
    file: `device_id`, `compute_ms` (of one sample, as FedScale's `computation`) or `gflops`, and
    `bandwidth_kbps` (as its `communication`), `rate_mbit`, `up_mbit`, `down_mbit`."""
    devices: list[ListedDevice]
    """The same here."""
    by: Union[str, None]
    """`order` (the first device for the first worker or peer; the default) or `random` (drawn from the
    interleaving seed, none twice before each was drawn once)."""


class Devices(TypedDict, total=False):
    """Which devices the nodes run on."""
    default: Choice
    """Every node's device unless said otherwise: a choice (`hcddl list devices`)."""
    workers: Union[Choice, None]
    """The workers' and peers' device. Default: `default`."""
    servers: Union[Choice, None]
    """The servers' device. Default: `default`."""
    nodes: dict[str, Choice]
    """Single nodes' devices, by the node's name."""
    list: Union[DeviceList, None]
    """A list of devices from a file, one for each worker or peer."""
    heterogeneity: Choice
    """Static differences between workers (or peers) of the same device, as a factor on each one's compute
    time, drawn once: `none`, `uniform(1, 3)`, `lognormal(0.5)` (median 1), `some(0.1, 5)` (a tenth of them
    five times slower)."""
    slowdown: dict[str, float]
    """Single nodes' factors on their compute time, by the node's name; win over `heterogeneity`."""


class Host(TypedDict, total=False):
    """A machine that carries several nodes: they share its cores, network card and power."""
    nodes: list[str]
    """Names of its nodes."""
    device: Union[Choice, None]
    """Its device: a choice (`hcddl list devices`). Default: the device of its first node."""


class SlowDown(TypedDict, total=False):
    """A node and how much slower it computes."""
    node: str
    """The node's name."""
    factor: float
    """Its compute times are multiplied by this."""


class FaultEvent(TypedDict, total=False):
    """One fault: a moment and exactly one of the others."""
    at: Union[str, float]
    """When, as virtual time since the start: `10s`."""
    crash: Union[str, None]
    """This node loses its memory and stops."""
    restart: Union[str, None]
    """This crashed node starts again, without its memory."""
    leave: Union[str, None]
    """This node says good-bye and stops."""
    join: Union[str, None]
    """This node comes: back if it had left, else it was absent until now."""
    slow_down: Union[SlowDown, None]
    """This node gets slower; a factor of 1 heals it."""
    link_down: Union[Any, None]
    """Messages between these two nodes wait until the link is up again."""
    link_up: Union[Any, None]
    """The link between these two nodes is up again."""
    partition: Union[Any, None]
    """Groups of nodes that cannot reach each other; a node named in no group reaches all."""
    heal: Union[bool, None]
    """`true` ends a partition."""


_MessageRule = TypedDict("_MessageRule", {"from": "Union[str, float]"}, total=False)


class MessageRule(_MessageRule, total=False):
    """A rule about messages."""
    until: Union[Union[str, float], None]
    """Active until this virtual time. Default: the end."""
    sender: Union[str, None]
    """Only messages of this node. Default: of all."""
    receiver: Union[str, None]
    """Only messages to this node. Default: to all."""
    loss: Choice
    """How messages get lost: a probability from 0 to 1, or a choice (`hcddl list losses`)."""
    duplicate: float
    """Probability that a message arrives twice, from 0 to 1."""
    delay: Union[str, float]
    """Added to the latency, a duration."""


class Faults(TypedDict, total=False):
    """What goes wrong, and when."""
    detection: Union[str, float]
    """How long it takes others to notice that a node is lost or back, a duration."""
    events: list[FaultEvent]
    """Things that happen to nodes and links at a moment, in any order."""
    messages: list[MessageRule]
    """Things that happen to messages between two moments."""


class Bursts(TypedDict, total=False):
    """When a burst is on and off."""
    on: Union[str, float]
    """How long one lasts, a duration."""
    off: Union[str, float]
    """How long there is none, a duration."""
    random: bool
    """Whether both are means of exponential lengths, off first; else they alternate, on first."""


class Amount(TypedDict, total=False):
    """Keys of a scenario."""
    csv: Union[str, None]
    """A file of the columns time_s and latency_ms, relative to the scenario's."""
    records: list[list[Any]]
    """The same here: pairs of a time and a latency."""
    repeat: bool
    """Whether it begins again after its last record."""
    name: str


_Injection = TypedDict("_Injection", {"from": "Union[str, float]"}, total=False)


class Injection(_Injection, total=False):
    """Latency that is injected, or nodes that are slowed down, somewhere for a while: exactly one of `add`,
    `scale`, `replace` and `slow_down`. A message that several concern gets their changes in their order."""
    where: Union[str, list[str]]
    """`all`, `lan` (links that end in a worker or a peer), `wan` (links between servers), a node (all its
    links; for `slow_down` the node itself), `random(n)` (n workers or peers, drawn once from the interleaving
    seed), or a link: its two nodes in brackets."""
    direction: Union[str, None]
    """Only messages `up` (towards the root; of a link of peers, from the first to the second) or `down`.
    Default: both."""
    until: Union[Union[str, float], None]
    """Active until this virtual time. Default: the end."""
    bursts: Union[Bursts, None]
    """Within that time, active only in bursts. Default: all the time."""
    add: Union[Union[Choice, Amount], None]
    """This is added to the latency: a duration, a choice (`hcddl list latencies`), or a recording `{name:
    trace, csv: FILE, repeat: false}` of the columns time_s and latency_ms, which starts at `from`."""
    scale: Union[float, None]
    """The latency is multiplied by this."""
    replace: Union[Union[Choice, Amount], None]
    """This takes the place of the latency; written as `add`."""
    correlation: float
    """How much a drawn latency is like the one before it on the same link, from 0 (not at all) to below 1;
    mean and variance stay as they are."""
    slow_down: Union[float, None]
    """Compute times are multiplied by this."""


_Attack = TypedDict("_Attack", {"from": "int"}, total=False)


class Attack(_Attack, total=False):
    """Nodes that lie, or train on samples that they have changed."""
    attack: Choice
    """What they do: a choice (`hcddl list attacks`)."""
    by: Union[float, str, list[str]]
    """Who: a worker or peer, a list of them, or a part of all from 0 to 1, which is drawn from the data seed
    among those that no attack before this one names."""
    samples: str
    """What they train on."""
    until: Union[int, None]
    """Until this version or round. Default: the end."""


class TraceRecord(TypedDict, total=False):
    """What holds from one moment on. All records of a trace have the same keys."""
    at: Union[str, float]
    """The moment, a duration since the trace's start. Times since 1970 count from the first record of all
    traces."""
    rate: Union[Union[str, float], None]
    """The rate of both directions, as in `10mbit`; 0 carries nothing. Simulated only."""
    up: Union[Union[str, float], None]
    """The rate towards the network. Simulated only."""
    down: Union[Union[str, float], None]
    """The rate from the network. Simulated only."""
    latency: Union[Union[str, float], None]
    """The one-way latency of all links of the nodes; deployed nodes inject it as well. It delays messages;
    how fast transfers grow follows from the latency of the link itself."""
    available: Union[bool, None]
    """Whether the nodes are there. Simulated only."""


_Trace = TypedDict("_Trace", {"from": "Union[str, float]"}, total=False)


class Trace(_Trace, total=False):
    """What changes over time: rates, latencies, nodes that come and go. Recorded (`csv` or `records`) or
    generated (`rate`, `up`, `down`, `available`)."""
    where: Union[str, list[str]]
    """Whose: a node or a list of nodes, `all`, `workers` (or peers), `servers`; or, for rates alone, a line
    that many share: `lan`, `wan` (their `shared`), a cell of `network.cells`."""
    line: str
    """Which line of these nodes rates are of."""
    csv: Union[str, None]
    """Records in a file, relative to the scenario's: a heading of names with units, `time_s` and at least one
    of `rate_mbit`, `up_mbit`, `down_mbit`, `latency_ms`, `rtt_ms`, `available` (or `state`: 0, 1, up, down);
    times grow."""
    records: list[TraceRecord]
    """The same here: each holds until the next one. Before the first one all is as without the trace."""
    repeat: bool
    """Whether records begin again where the last one is."""
    random_start: bool
    """Whether each node begins at a moment of its own of records that repeat, drawn once from the
    interleaving seed."""
    rate: Union[Choice, None]
    """Both directions' rate: a choice (`hcddl list bandwidths`). Simulated only."""
    up: Union[Choice, None]
    """The rate towards the network: a choice (`hcddl list bandwidths`). Simulated only."""
    down: Union[Choice, None]
    """The rate from the network: a choice (`hcddl list bandwidths`). Simulated only."""
    available: Union[Choice, None]
    """When the nodes are there: a choice (`hcddl list availabilities`). One that is not leaves as by
    `faults.events.N.leave`, and joins again. Simulated only."""


class Deploy(TypedDict, total=False):
    """How a run is deployed on real devices; the simulator has no use for it."""
    placement: dict[str, str]
    """Which host of the inventory carries which node: `{global: pi1, worker0: pi2}`. Several nodes may share
    a host. Nodes named nowhere take the hosts that are left, in the order of the inventory."""
    port: int
    """First TCP port; nodes of one host take consecutive ones."""
    data: str
    """What is pushed to the devices: `push` (each one gets the samples that its nodes need, cached by hash),
    or the path of a directory with the data files on every device, which then never leave it."""
    detection: Union[str, float]
    """A neighbour that has been silent for so long counts as lost."""
    heartbeat: Union[str, float]
    """Time between two signs of life."""
    start_timeout: Union[str, float]
    """A node that has not been there from the start counts as lost after this."""
    lease: Union[str, float]
    """A run that nobody has detached stops when its controller has been silent for so long."""
    tls: bool
    """Mutual TLS between the nodes; `false` is for benchmarks, and warned about."""
    checkpoint_every: int
    """Commits of the root between two checkpoints; 0 for none."""
    threads: int
    """Compute threads of each node; 0 for all cores of its device."""
    paced: bool
    """Hold each job's result back until its modelled duration is over: devices shared by several nodes then
    behave as modelled ones."""
    metrics_port: int
    """First TCP port at which servers and peers tell Prometheus their figures, at `/metrics`; those of one
    host take consecutive ones. 0 for none."""


class Expect(TypedDict, total=False):
    """What must hold at the end of a run for `hcddl test` to pass."""
    accuracy_min: Union[float, None]
    """Final test accuracy is at least this (0 to 1)."""
    reward_min: Union[float, None]
    """In an environment: the final mean reward of an episode is at least this."""
    loss_max: Union[float, None]
    """Final test loss is at most this."""
    time_to_target_s_max: Union[float, None]
    """The target accuracy is reached within this virtual time, in seconds."""
    virtual_time_s_max: Union[float, None]
    """The run ends within this virtual time, in seconds."""
    commits_min: Union[int, None]
    """At least so many commits."""
    staleness_mean_max: Union[float, None]
    """Mean staleness is at most this."""
    no_lost_update: bool
    """Every update that was sent is in exactly one commit, dropped by the policy, or on its way at the end."""
    weight_digest: Union[str, None]
    """The weight digest is this (32 hexadecimal digits)."""
    trace_digest: Union[str, None]
    """The trace digest is this (32 hexadecimal digits)."""


class Scenario(TypedDict, total=False):
    """A scenario: which topology trains which model on which data, how, over which network, and what goes
    wrong."""
    name: Union[str, None]
    """Name of the run, used for its directory. Default: the file's name without its ending."""
    description: str
    """What the scenario shows, for readers."""
    seed: Union[int, None]
    """Sets all three seeds at once. Default: 1."""
    seeds: Seeds
    """Seeds one by one; each default is `seed`."""
    topology: Choice
    """Who reports to whom, or who mixes with whom: a choice (`hcddl list topologies`) or the path of a file
    with one, relative to this file."""
    model: Choice
    """What is trained: a choice (`hcddl list models`); `layers` is one of your own (`hcddl list layers`). It
    must be there unless there is a `learner`."""
    data: Choice
    """What it is trained on: a choice (`hcddl list data`). Every data set also takes `limit_train` and
    `limit_test` (keep the first so many samples), `long_tail` (the first class has so many times as many
    samples as the last), `validation` (this share of the training samples is kept to validate on) and
    `augment` (a list of changes of training images: `hcddl list augmentations`)."""
    environment: Union[Choice, None]
    """What its policies learn to act in, instead of data: a choice (`hcddl list environments`). The model is
    then built twice, as actor and as critic. Every environment also takes `updates`, `gamma`, `lambda`,
    `clip`, `value_weight` and `variance` (of PPO), and `test_episodes`. Default: none."""
    learner: Union[Choice, None]
    """What trains in place of a model and data: a choice (`hcddl list learners`). Default: none."""
    data_dir: Union[str, None]
    """Where data files are looked for, relative to this file. Default: the environment variable `HCDDL_DATA`,
    else the cache of `hcddl data fetch`."""
    partition: Choice
    """How the training samples are split over the workers or peers: a choice (`hcddl list partitions`). Every
    partitioner also takes `test_share`: this share of each shard is held out, and together that is the test
    set."""
    training: Training
    """How long and how training goes."""
    evaluation: Evaluation
    """What is measured, and when."""
    tiers: dict[str, Tier]
    """Settings of servers. The keys are `global` (the root), `local` (every server below the root), `local-1`
    (those one level below the root; `local-2` and so on) or a server's name; the most specific one wins,
    setting by setting."""
    peers: Union[Peers, None]
    """Settings of decentralised training, for topologies of peers."""
    network: Network
    """Links and contention."""
    devices: Devices
    """Which devices the nodes run on."""
    hosts: dict[str, Host]
    """Machines that carry several nodes, by name; a node named nowhere has a machine of its own."""
    faults: Faults
    """What goes wrong, and when."""
    schedule: Union[str, None]
    """A file of delays and fates that the simulator shall take instead of drawing them, as `hcddl explore`
    writes it; relative to this file."""
    injections: list[Injection]
    """Latency that is injected and nodes that are slowed down, in the simulator and by deployed nodes
    themselves."""
    attacks: list[Attack]
    """Nodes that lie about what they have computed, or train on samples that they have changed."""
    traces: list[Trace]
    """Rates, latencies and nodes' presence that change over time, recorded or generated."""
    deploy: Deploy
    """How the run is deployed on real devices."""
    expect: Expect
    """What must hold at the end for `hcddl test` to pass."""
    timing_only: bool
    """Compute no gradients: only times, bytes, versions and staleness."""
