#!/usr/bin/env python3
"""Configures a node by its facts: nodes of a role share a collective, and retired machines are shut down."""

import json
import sys


def decide(request):
    # The inventory is a JSON string, so it needs a second decode.
    inventory = json.loads(request["inventory"])
    facts = inventory["facts"]

    if facts.get("retired"):
        return {"shutdown": True, "msg": "this machine is retired"}
    if facts.get("role") == "unassigned":
        return {"defer": True, "msg": "waiting for a role", "retry_after": "10m"}

    collectives = ["mcollective"]
    if facts.get("role"):
        collectives.append(str(facts["role"]))

    return {
        "configuration": {
            # Without this setting, the node can restart into provisioning mode.
            "plugin.choria.server.provision": "false",
            "identity": request["identity"],
            "collectives": ",".join(collectives),
            # All values must be strings, including numbers.
            "registerinterval": str(300),
        }
    }


if __name__ == "__main__":
    json.dump(decide(json.load(sys.stdin)), sys.stdout)
