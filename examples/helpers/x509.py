#!/usr/bin/env python3
"""Signs each node's CSR with the site's certificate authority (features.pki).

The node generates its own key, and Slipway validates the CSR. Set X509_CA to your signing command, which reads a PEM
CSR and prints a PEM certificate, as x509-ca.sh does.
"""

import json
import os
import subprocess
import sys

CA = os.environ.get("X509_CA", os.path.join(os.path.dirname(os.path.abspath(__file__)), "x509-ca.sh"))
NOT_NOW = 75


class Later(Exception):
    """A temporary problem that defers the node."""


def run_ca(*words, request=""):
    """Runs the signing command. On failure, its standard error appears in the provisioner's log."""
    done = subprocess.run([CA, *words], input=request, stdout=subprocess.PIPE, text=True, timeout=8)
    if done.returncode == NOT_NOW:
        raise Later("the certificate authority cannot sign now")
    done.check_returncode()
    return done.stdout


def decide(request):
    csr = request["csr"]
    if not csr or not csr["ssldir"]:
        raise Later("there is no certificate signing request: is features.pki set?")
    identity, ssldir = request["identity"], csr["ssldir"]

    return {
        "certificate": run_ca("sign", identity, request=csr["csr"]),
        "ca": run_ca("ca"),
        "ssldir": ssldir,
        "configuration": {
            "identity": identity,
            # Without this setting, the node can restart into provisioning mode.
            "plugin.choria.server.provision": "false",
            "plugin.security.provider": "file",
            "plugin.security.file.certificate": os.path.join(ssldir, "certificate.pem"),
            "plugin.security.file.key": os.path.join(ssldir, "private.pem"),
            "plugin.security.file.ca": os.path.join(ssldir, "ca.pem"),
            "plugin.choria.middleware_hosts": "broker.example.net:4222",
            "collectives": "mcollective",
            # All values must be strings, including numbers.
            "registerinterval": str(300),
        },
    }


if __name__ == "__main__":
    try:
        reply = decide(json.load(sys.stdin))
    except Later as reason:
        reply = {"defer": True, "msg": str(reason), "retry_after": "1m"}
    except subprocess.TimeoutExpired:
        # Defer before the provisioner's helper_timeout kills this process.
        reply = {"defer": True, "msg": "the certificate authority takes too long", "retry_after": "1m"}
    json.dump(reply, sys.stdout)
