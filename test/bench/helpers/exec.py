"""Exec-mode benchmark helper: reads one request and prints a fixed configuration."""

import json
import sys

from reply import reply

print(json.dumps(reply(json.load(sys.stdin))))
