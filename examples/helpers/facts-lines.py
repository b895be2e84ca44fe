#!/usr/bin/env python3
"""A version of facts.py for `helper_mode: persistent`.

Put slow set-up, such as a database connection, before the loop. An uncaught exception fails the current node's run,
and the provisioner starts a new process.
"""

import json
import sys


def decide(request):
    # The inventory is a JSON string, so it needs a second decode.
    facts = json.loads(request["inventory"])["facts"]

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
    # The loop ends when the provisioner closes standard input.
    for line in sys.stdin:
        request = json.loads(line)
        # Each reply must name its node, so that a stray one cannot reach another node.
        reply = {"identity": request["identity"], **decide(request)}
        # Flush, or the reply stays in the buffer and the request times out.
        print(json.dumps(reply), flush=True)
