"""Persistent-mode version of exec.py: prints one reply line per request line."""

import json
import sys

from reply import reply

for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps({"identity": request["identity"], **reply(request)}), flush=True)
