"""Validates the repository's examples against `controlplane schema`, with the jsonschema package.

usage: validate-schemas.py BINARY REPOSITORY
Each example must be valid, and must become invalid if a field is misspelled. Prints one line for each.
"""
import copy
import json
import pathlib
import re
import subprocess
import sys

import jsonschema
import yaml

binary, root = sys.argv[1], pathlib.Path(sys.argv[2])
APPFILE_SECTIONS = {"processes", "databases", "schedules", "from", "build", "include"}


class Loader(yaml.SafeLoader):
    """Reads a time as a string, as JSON has it."""


Loader.add_constructor("tag:yaml.org,2002:timestamp", Loader.construct_yaml_str)


def validator_of(subject):
    schema = json.loads(subprocess.check_output([binary, "schema", subject]))
    jsonschema.Draft7Validator.check_schema(schema)
    return jsonschema.Draft7Validator(schema)


def sources():
    for path in sorted([*root.glob("manifests/**/*.yaml"), *root.glob("tests/releases/apps/*/Appfile.yaml")]):
        yield path, path.read_text()
    for path in sorted([root / "README.md", *root.glob("docs/**/*.md")]):
        for block in re.findall(r"(?ms)^```yaml\n(.*?)^```", path.read_text()):
            if "controlplane.dev/v1" in block or APPFILE_SECTIONS & set(re.findall(r"(?m)^(\w+):", block)):
                yield path, block.replace("{…}", "{}")


def misspelled(document, path):
    changed = copy.deepcopy(document)
    parent = changed
    for key in path:
        parent = parent.get(key) or {}
    if not parent:
        return None
    key = next(iter(parent))
    parent[key + "x"] = parent.pop(key)
    return changed


kinds, appfile = validator_of("kinds"), validator_of("appfile")
problems = []
for path, text in sources():
    for document in filter(None, yaml.load_all(text, Loader)):
        is_appfile = "apiVersion" not in document
        validator = appfile if is_appfile else kinds
        problems += [f"{path}: {list(error.path)}: {error.message}" for error in validator.iter_errors(document)]
        if not is_appfile and document["apiVersion"] != "controlplane.dev/v1":
            continue
        for place in ([], ["processes", "web"], ["databases", "postgres"]) if is_appfile else (["spec"], ["metadata"]):
            wrong = misspelled(document, place)
            if wrong and validator.is_valid(wrong):
                problems.append(f"{path}: a misspelled field in {place} is accepted")
        print("Appfile" if is_appfile else document["kind"])
sys.exit("\n".join(problems) or 0)
