"""Copies and sizes of Flower's messages."""

from __future__ import annotations

import copy

from flwr.app import Array, ArrayRecord, Message, Metadata, RecordDict
from flwr.common.serde import message_to_proto

NUM_EXAMPLES = "num-examples"


def copy_records(records: RecordDict, *, with_data: bool = True) -> RecordDict:
    """An independent copy that shares the arrays' immutable bytes, so a broadcast holds its model once."""
    copied = RecordDict()
    for name, record in records.items():
        if isinstance(record, ArrayRecord):
            copied[name] = ArrayRecord({key: _copy_array(array, with_data) for key, array in record.items()})
        else:
            copied[name] = copy.deepcopy(record)
    return copied


def _copy_array(array: Array, with_data: bool) -> Array:
    return Array(array.dtype, tuple(array.shape), array.stype, bytes(array.data) if with_data else b"")


def copy_message(message: Message, *, with_data: bool = True) -> Message:
    """What the receiver gets: later changes by either side do not reach the other."""
    copied = copy.copy(message)
    vars(copied)["_metadata"] = copy.copy(message.metadata)
    if message.has_content():
        copied.content = copy_records(message.content, with_data=with_data)
    return copied


def set_id(message: Message, number: int) -> str:
    """Gives a message an id as long as Flower's. Flower has no setter for it."""
    vars(message.metadata)["_message_id"] = f"{number:064x}"
    return message.metadata.message_id


def array_data(message: Message) -> list[bytes]:
    """The encoded arrays of all records."""
    records = message.content.array_records.values() if message.has_content() else ()
    return [array.data for record in records for array in record.values() if array.data]


def size_bytes(message: Message) -> int:
    """The size in Flower's encoding. Array data is added separately, because protobuf stops at 2 GiB."""
    envelope: int = message_to_proto(copy_message(message, with_data=False)).ByteSize()
    return envelope + sum(map(len, array_data(message)))


def examples(reply: Message) -> int | None:
    """The number of examples that a reply reports, in the Message API's or in the legacy spelling."""
    for record in reply.content.metric_records.values() if reply.has_content() else ():
        count = record.get(NUM_EXAMPLES, record.get("num_examples"))
        if isinstance(count, (int, float)) and 0 <= count <= 2**40:
            return int(count)
    return None


def is_evaluation(metadata: Metadata) -> bool:
    return bool(metadata.message_type.partition(".")[0] == "evaluate")


def is_training(message: Message) -> bool:
    """Whether a message carries a model for or from training. SecAgg+ also exchanges keys as `train` messages."""
    return message.metadata.message_type.partition(".")[0] == "train" and bool(array_data(message))
