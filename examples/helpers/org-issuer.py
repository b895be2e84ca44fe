#!/usr/bin/env python3
"""Enrols nodes in a Choria organisation, in which they authenticate with tokens that Slipway signs
(features.ed25519, jwt_signing_key). The node generates its own key, which never leaves it.

Reads the organisation's public key from a file written by "slipway keys new KEY --public FILE". The brokers accept
only tokens that chain to this key.
"""

import json
import os
import sys

ISSUER_FILE = os.environ.get("ORG_ISSUER_FILE", "/etc/slipway/issuer.public")
ORGANISATION = "choria"
YEAR = 365 * 24 * 60 * 60


class Later(Exception):
    """A temporary problem that defers the node."""


def issuer_key():
    try:
        with open(ISSUER_FILE, encoding="ascii") as file:
            return file.read().strip() or sys.exit(f"org-issuer.py: {ISSUER_FILE} is empty")
    except OSError as error:
        raise Later(f"the public key of the organisation cannot be read: {ISSUER_FILE}: {error.strerror}") from error


def decide(request):
    key = request["ed25519_pubkey"]
    if not key or not key["directory"]:
        raise Later("there is no key of the node: is features.ed25519 set?")

    return {
        "configuration": {
            "identity": request["identity"],
            # Without this setting, the node can restart into provisioning mode.
            "plugin.choria.server.provision": "false",
            "plugin.security.provider": "choria",
            "plugin.security.issuer.names": ORGANISATION,
            f"plugin.security.issuer.{ORGANISATION}.public": issuer_key(),
            "plugin.security.choria.token_file": os.path.join(key["directory"], "server.jwt"),
            "plugin.security.choria.seed_file": os.path.join(key["directory"], "server.seed"),
            "plugin.choria.middleware_hosts": "broker.example.net:4222",
            "collectives": "choria",
            # All values must be strings, including numbers.
            "registerinterval": str(300),
        },
        # Claims for the server token; "exp" is in seconds from now.
        "server_claims": {
            "exp": YEAR,
            "permissions": {"streams": True, "submission": True},
        },
    }


if __name__ == "__main__":
    try:
        reply = decide(json.load(sys.stdin))
    except Later as reason:
        reply = {"defer": True, "msg": str(reason), "retry_after": "1m"}
    json.dump(reply, sys.stdout)
