"""Makes the calls of clients.spec.ts with a client from openapi-python-client: call.py URL CALLS."""

import enum
import importlib
import json
import re
import sys
import typing

from likectl_client import AuthenticatedClient


def typed(hint, value):
    """Converts a JSON value into the generated type that a parameter takes."""
    if isinstance(value, list) and typing.get_origin(hint) is list:
        return [typed(typing.get_args(hint)[0], entry) for entry in value]
    if typing.get_args(hint):  # T | Unset
        return typed(typing.get_args(hint)[0], value)
    if isinstance(value, dict):
        return hint.from_dict(value)
    return hint(value) if issubclass(hint, enum.Enum) else value


def cut_stream(response):
    """The generated client reads a body to its end, and a stream has none."""
    if response.headers["Content-Type"] == "text/event-stream":
        first = next(response.iter_bytes())
        assert first.startswith(b"data: "), first
        response.iter_bytes = lambda: [first]


for call in json.loads(sys.argv[2]):
    name = re.sub("[A-Z]", r"_\g<0>", call["id"]).lower()
    function = importlib.import_module(f"likectl_client.api.{call['tag']}.{name}").sync_detailed
    values = {name: value for place in call["params"].values() for name, value in place.items()}
    if "body" in call:
        values["body"] = call["body"]
    hints = typing.get_type_hints(function)
    # verify_ssl=False only saves loading the certificates for each call; the server speaks plain HTTP.
    hooks = {"event_hooks": {"response": [cut_stream]}}
    with AuthenticatedClient(sys.argv[1], token=call["token"], verify_ssl=False, httpx_args=hooks) as client:
        response = function(client=client, **{name: typed(hints[name], value) for name, value in values.items()})
    parsed = response.parsed.to_dict() if call["media"] == "application/json" else {}
    assert not parsed or parsed.keys() == json.loads(response.content).keys(), call["id"]
    print(json.dumps([response.status_code, parsed]))
