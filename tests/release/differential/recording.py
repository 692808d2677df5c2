"""Recorded responses: what several runs have in common, how that is stored, and how a new response differs from it.

In a recording, `"?TYPE"` is any value of that type, and `"~TEXT"` is a text in which `*` replaces ids and times.
"""

import json
import re
from itertools import groupby

TYPES = {str: "?text", int: "?number", float: "?number", bool: "?flag", list: "?list", dict: "?object"}
# These fields describe the machine or the build, so only their types are recorded.
UNSTABLE = {"disk_bytes", "disk_free", "digest", "entries", "events", "pid", "samples", "sessions"}
UNSTABLE |= {"wire_version", "cluster_version"}


def pattern(text):
    return "~" + re.sub(r"[\w-]{20,}|[\w-]*\d[\w-]*", "*", text)


def matches(expected, text):
    """Whether a recorded value is a pattern for this text. A random code need not contain a digit."""
    is_pattern = isinstance(expected, str) and expected.startswith("~")
    return is_pattern and re.fullmatch(r"[\w*-]+".join(map(re.escape, expected[1:].split("*"))), text)


def common(first, *others):
    """What some values have in common."""
    if any(TYPES.get(type(other)) != TYPES.get(type(first)) for other in others):
        return "?"
    if isinstance(first, dict):
        keys = [key for key in first if all(key in other for other in others)]
        fields = {key: common(first[key], *(other[key] for other in others)) for key in keys}
        return fields | {key: TYPES.get(type(first[key]), "?") for key in keys if key in UNSTABLE}
    if isinstance(first, list) and all(len(other) == len(first) for other in others):
        return list(map(common, first, *others))
    if all(other == first for other in others):
        return first
    if isinstance(first, str) and all(pattern(other) == pattern(first) != "~*" for other in others):
        return pattern(first)
    return TYPES[type(first)]


def differences(expected, found, path=""):
    """Describes each place at which a value does not match a recorded one. Further fields are no difference."""
    if isinstance(expected, dict) and isinstance(found, dict):
        for key, value in expected.items():
            yield from differences(value, found[key], f"{path}/{key}") if key in found else [f"{path}/{key} is gone"]
    elif isinstance(expected, list) and isinstance(found, list):
        if len(expected) != len(found):
            yield f"{path} had {len(expected)} items, has {len(found)}"
            return
        for index, pair in enumerate(zip(expected, found, strict=True)):
            yield from differences(*pair, f"{path}/{index}")
    elif not (
        expected in ("?", TYPES.get(type(found), "?"))
        or (expected == found and type(expected) is type(found))
        or (isinstance(found, str) and matches(expected, found))
    ):
        yield f"{path} was {json.dumps(expected):.200}, is {json.dumps(found):.200}"


def dump(exchanges):
    """Each distinct object has one line, as its changes to the closest earlier one. `"&N"` refers to object N."""
    lines, objects = [], []

    def refer(value):
        if isinstance(value, list):
            return [refer(item) for item in value]
        if not isinstance(value, dict) or not value:
            return value
        fields = {key: refer(item) for key, item in value.items()}
        if fields not in objects:
            forms = [
                {"&": number} | {key: item for key, item in fields.items() if item != other[key]}
                for number, other in enumerate(objects)
                if other.keys() == fields.keys()
            ]
            texts = (json.dumps(form, separators=(",", ":")) for form in [fields, *forms])
            lines.append(f"&{len(objects)} {min(texts, key=len)}")
            objects.append(fields)
        return f"&{objects.index(fields)}"

    for request, group in groupby(exchanges, lambda exchange: exchange[1]):
        lines.append(f"{request} -> " + " ".join(role + refer(response) for role, _, response in group))
    return "\n".join(lines) + "\n"


def load(text):
    """The role, the request and the response of each exchange."""
    objects, exchanges = [], []

    def resolve(value):
        if isinstance(value, list):
            return [resolve(item) for item in value]
        return objects[int(value[1:])] if isinstance(value, str) and re.fullmatch(r"&\d+", value) else value

    for line in text.splitlines():
        if line.startswith("&"):
            fields = json.loads(line.split(" ", 1)[1])
            base = objects[fields.pop("&")] if "&" in fields else {}
            objects.append(base | {key: resolve(item) for key, item in fields.items()})
        else:
            request, roles = line.rsplit(" -> ", 1)
            exchanges += [(role, request, resolve(to)) for role, to in re.findall(r"(\w+)(&\d+)", roles)]
    return exchanges
