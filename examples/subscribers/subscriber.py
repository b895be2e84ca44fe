#!/usr/bin/env python3
"""Prints a snapshot of the fleet and the events after it, and resumes from a saved position after any interruption:
  subscriber.py [HOST:PORT [POSITION_FILE]]
Set SLIPWAY_TLS_CA, SLIPWAY_TLS_CERT and SLIPWAY_TLS_KEY, or SLIPWAY_TLS_MODE=insecure.
README.md explains how to generate the imported modules."""
import json
import os
import sys
import time
from pathlib import Path

import grpc
from slipway.provisioner.v1 import events_pb2 as pb, fleet_pb2, host_pb2
from slipway.provisioner.v1.events_pb2_grpc import ProvisioningEventServiceStub
from slipway.provisioner.v1.fleet_pb2_grpc import FleetServiceStub

ADDRESS = sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:7420"
POSITION_FILE = Path(sys.argv[2] if len(sys.argv) > 2 else "position.json")
FATAL_CODES = {grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.PERMISSION_DENIED}


def show(*words: object) -> None:
    print(*(word for word in words if word != ""), flush=True)


def replace_all(records: list[fleet_pb2.NodeRecord]) -> None:
    """Processes a snapshot. Delete the nodes that it lacks from your copy."""
    show("snapshot of", len(records), "nodes")
    for record in records:
        state = fleet_pb2.NodeState.Name(record.state).removeprefix("NODE_STATE_")
        show("  node", record.identity, state, record.profile, record.address)


def handle(event: pb.Event) -> None:
    """Processes one event. It can arrive again after a crash, with the same id."""
    words = [event.sequence, pb.EventType.Name(event.type), event.identity]
    if event.HasField("run_finished"):
        words += [host_pb2.Outcome.Name(event.run_finished.outcome), event.run_finished.reason]
    show(*words)
    if event.node.deleted:
        show("  node", event.identity, "deleted")
    elif event.HasField("node"):
        show("  node", event.identity, event.node.state, event.node.profile, event.node.address)


def save(log_id: str, sequence: int) -> None:
    """Saves the position atomically, so that a crash leaves either the old or the new one."""
    with open(f"{POSITION_FILE}.new", "w") as file:
        json.dump({"log_id": log_id, "sequence": sequence}, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(f"{POSITION_FILE}.new", POSITION_FILE)


def load_snapshot(channel: grpc.Channel) -> None:
    fleet = FleetServiceStub(channel)
    request = fleet_pb2.ListNodeRecordsRequest(snapshot=True, page_size=1000)
    page = fleet.ListNodeRecords(request, timeout=60)
    position = page.position
    records = list(page.records)
    while page.next_page_token:
        request.page_token = page.next_page_token
        page = fleet.ListNodeRecords(request, timeout=60)
        records += page.records
    replace_all(records)
    save(position.log_id, position.sequence)


def follow_until_gap(channel: grpc.Channel) -> None:
    position = pb.LogPosition(**json.loads(POSITION_FILE.read_text()))
    for message in ProvisioningEventServiceStub(channel).WatchEvents(pb.WatchEventsRequest(after=position)):
        kind = message.WhichOneof("message")
        if kind == "events":
            for event in message.events.events:
                handle(event)
            save(message.events.log_id, message.events.events[-1].sequence)
        elif kind == "bookmark":
            save(message.bookmark.position.log_id, message.bookmark.position.sequence)
        elif kind == "gap":
            gap = message.gap
            show(f"missed {gap.first} to {gap.last or 'its end'} of log {gap.log_id}:", pb.GapReason.Name(gap.reason))
            POSITION_FILE.unlink()
            return


def read_tls_files() -> list[bytes]:
    if os.environ.get("SLIPWAY_TLS_MODE") == "insecure":
        return []
    names = [f"SLIPWAY_TLS_{part}" for part in ("CA", "KEY", "CERT")]
    try:
        return [Path(os.environ[name]).read_bytes() for name in names]
    except (KeyError, OSError) as error:
        sys.exit(f"cannot read the files in {', '.join(names)}: {error}")


def connect(tls_files: list[bytes]) -> grpc.Channel:
    # Keepalive detects a dead provisioner; without it, the stream would hang.
    options = [("grpc.keepalive_time_ms", 20_000), ("grpc.keepalive_timeout_ms", 10_000)]
    if not tls_files:
        return grpc.insecure_channel(ADDRESS, options)
    return grpc.secure_channel(ADDRESS, grpc.ssl_channel_credentials(*tls_files), options)


while True:
    # Each attempt reads the files again, because they may have been renewed.
    tls_files = read_tls_files()
    try:
        with connect(tls_files) as channel:
            if not POSITION_FILE.exists():
                load_snapshot(channel)
            follow_until_gap(channel)
    except grpc.RpcError as error:
        # This also lets a renewal finish replacing the files.
        time.sleep(1)
        is_rejected = error.code() == grpc.StatusCode.UNAUTHENTICATED and read_tls_files() == tls_files
        if is_rejected or error.code() in FATAL_CODES:
            sys.exit(f"{error.code().name}: {error.details()}")
        if error.code() == grpc.StatusCode.OUT_OF_RANGE:
            POSITION_FILE.unlink()
        print(f"{error.details()}; trying again", file=sys.stderr, flush=True)
