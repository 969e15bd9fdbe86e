"""Checks of an algorithm's options. `None` stands for a default that depends on the clients, and always passes."""

from collections.abc import Callable


def _check(is_valid: Callable[[float], bool], allowed: str, options: dict[str, float | None]) -> None:
    for name, value in options.items():
        if value is not None and (isinstance(value, str) or not is_valid(value)):
            raise ValueError(f"`{name}` must be {allowed}, found {value!r}")


def counts(**options: int | None) -> None:
    _check(lambda value: value >= 1 and hasattr(value, "__index__"), "a whole number from 1", {**options})


def positive(**options: float | None) -> None:
    _check(lambda value: value > 0, "a number above 0", options)


def not_negative(**options: float | None) -> None:
    _check(lambda value: value >= 0, "a number from 0", options)


def decays(**options: float | None) -> None:
    _check(lambda value: 0 <= value < 1, "a number from 0 to below 1", options)
