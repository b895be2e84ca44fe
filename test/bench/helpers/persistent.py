"""Persistent-mode version of exec.py: prints one reply line per request line."""

import json
import sys

from reply import reply

for line in sys.stdin:
    print(json.dumps(reply(json.loads(line))), flush=True)
