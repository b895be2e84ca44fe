#!/usr/bin/env python3
"""Follows the provisioner's events, and resumes from a saved position after any interruption:
  subscriber.py [HOST:PORT [POSITION_FILE]]
Set SLIPWAY_TLS_CA, SLIPWAY_TLS_CERT and SLIPWAY_TLS_KEY, or SLIPWAY_TLS_MODE=insecure.
README.md explains how to generate the imported modules."""
import json
import os
import sys
import time

import grpc
from slipway.provisioner.v1 import events_pb2 as pb, host_pb2
from slipway.provisioner.v1.events_pb2_grpc import ProvisioningEventServiceStub

address, position_file = (sys.argv[1:] + ["127.0.0.1:7420", "position.json"][len(sys.argv) - 1:])[:2]


def handle(event):
    """Processes one event. An event can be redelivered after a crash; deduplicate by its id."""
    words = [str(event.sequence), pb.EventType.Name(event.type), event.identity]
    if event.HasField("run_finished"):
        words += [host_pb2.Outcome.Name(event.run_finished.outcome), event.run_finished.reason]
    print(" ".join(word for word in words if word), flush=True)


def missed(gap):
    """Reports lost events. Use ListHosts and GetHost to recover the current state."""
    reason = pb.GapReason.Name(gap.reason)
    print(f"missed {gap.first} to {gap.last or 'its end'} of log {gap.log_id}: {reason}", flush=True)


def save(log_id, sequence):
    """Saves the position atomically, so that a crash leaves either the old or the new one."""
    with open(position_file + ".new", "w") as file:
        json.dump({"log_id": log_id, "sequence": sequence}, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(position_file + ".new", position_file)


def follow(service):
    if os.path.exists(position_file):
        with open(position_file) as file:
            request = pb.WatchEventsRequest(after=pb.LogPosition(**json.load(file)))
    else:
        request = pb.WatchEventsRequest(earliest=pb.Earliest())
    for message in service.WatchEvents(request):
        kind = message.WhichOneof("message")
        if kind == "events":
            for event in message.events.events:
                handle(event)
            save(message.events.log_id, message.events.events[-1].sequence)
        elif kind == "gap":
            missed(message.gap)
            # After LOG_REPLACED, the next bookmark gives the position in the new log.
            if message.gap.reason != pb.GAP_REASON_LOG_REPLACED:
                save(message.gap.log_id, message.gap.last)
        elif kind == "bookmark":
            save(message.bookmark.position.log_id, message.bookmark.position.sequence)


def connect():
    # Keepalive detects a dead provisioner; without it, the stream would hang.
    options = [("grpc.keepalive_time_ms", 20_000), ("grpc.keepalive_timeout_ms", 10_000)]
    if os.environ.get("SLIPWAY_TLS_MODE") == "insecure":
        return grpc.insecure_channel(address, options)
    files = [os.environ.get(f"SLIPWAY_TLS_{name}") for name in ("CA", "KEY", "CERT")]
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(*map(read, files)), options)


def read(path):
    if path:
        with open(path, "rb") as file:
            return file.read()


FATAL_CODES = {grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.OUT_OF_RANGE,
               grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED}

stub = ProvisioningEventServiceStub(connect())
while True:
    try:
        follow(stub)
    except grpc.RpcError as error:
        if error.code() in FATAL_CODES:
            sys.exit(f"{error.code().name}: {error.details()}")
        print(f"{error.details()}; trying again", file=sys.stderr, flush=True)
    time.sleep(1)
