"""Decentralised algorithms written in Python."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ._extend import _decorator
from ._state import State, Vector, from_floats, to_floats


@dataclass
class Peer:
    """A peer that has trained in this round.

    Attributes:
        id: Its number, from 0.
        round: The round, from 0.
        model: Its parameters `[n]` before training.
        update: Its parameters after the local steps, or its gradient at `model`.
        state: A dictionary that it keeps from call to call and in checkpoints, as `hcddl.client_state()`.
    """

    id: int
    round: int
    model: Vector
    update: Vector
    state: State


class PeerAlgorithm:
    """A synchronous algorithm without a server (`peers.algorithm`). In each round a peer trains, sends and mixes.

    All peers share the object, so keep state in `peer.state`.

    Attributes:
        update: What training produces: `model` (after steps of `training.optimizer`) or `gradient`.
        vectors: How many vectors a peer sends, from 1 to 4. Each is charged.
    """

    update: str = "model"
    vectors: int = 1

    def send(self, peer: Peer) -> Sequence[Vector]:
        """Returns the vectors `[n]` for all neighbours. Default: `[peer.update]`."""
        return [peer.update]

    def mix(self, peer: Peer, received: dict[int, list[Vector]], weights: dict[int, float]) -> Vector:
        """Returns the next model, from the vectors and mixing weights of this peer and of each neighbour it heard."""
        raise NotImplementedError


peer_algorithm = _decorator("peers", "Registers a class that derives from `PeerAlgorithm`.")


def advance(
    algorithm: PeerAlgorithm,
    fields: tuple[int, int, Vector, Vector],
    state: Vector | None,
    received: list[tuple[int, float, list[Vector]]],
) -> tuple[list[Vector], Vector | None]:
    """Calls `mix`, or `send` if nothing has been received. Returns the vectors and the new state."""
    peer = Peer(*fields, from_floats(state))
    if received:
        weights = {sender: weight for sender, weight, _ in received}
        vectors = [algorithm.mix(peer, {sender: sent for sender, _, sent in received}, weights)]
    else:
        vectors = list(algorithm.send(peer))
        if len(vectors) != algorithm.vectors:
            raise ValueError(f"`send` returned {len(vectors)} items, but `vectors` is {algorithm.vectors}")
    return vectors, to_floats(peer.state)
