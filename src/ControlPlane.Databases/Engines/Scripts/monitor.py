# Handles what Patroni leaves to an operator: a primary that cannot commit, and a standby that cannot catch up
# (ADR 220). No check commits, takes a lock or needs a connection slot. Each has a thread, because a disk can block it.
# The argument is Patroni's PID.
import errno
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from member_api import NAME, OTHERS, SCOPE, call_kubernetes, call_patroni

# The first is for users. Through the second, members learn of each other also without the pod network.
FAULT = "controlplane.dev/database-fault"
VIEW = "controlplane.dev/database-view"
ROLE = "controlplane.dev/database-role"
SERVER_PORT = 5432
PATRONI_PORT = 8008
UNREACHABLE_SECONDS = 2
REPORT_SECONDS = 10
RESIGN_SECONDS = 20
# After a shared fault, a standby must not offer itself before the primary has noticed the end too.
RECOVERY_SECONDS = 20
# Below wal_sender_timeout, after which Patroni would promote neither standby.
ISOLATION_SECONDS = 6
RESIGNATION_INTERVAL_SECONDS = 600
MISSING_WAL_SECONDS = 20
STUCK_SECONDS = 180
FULL_BYTES = 1 << 20
ROOM_BYTES = 128 << 20
SERVER_NICENESS = min(os.nice(0) + 19, 19)
SSL_REQUEST = struct.pack("!ii", 8, 80877103)
# In memory, and yet they outlast the container. The start script reads the first two.
RESIGNED = Path("/dev/shm/resigned")
COPY_AGAIN = Path("/dev/shm/copy-again")
LAST_RESIGNATION = Path("/dev/shm/last-resignation")


# A value, and for how many seconds it has been the same.
class Observed:
    def __init__(self):
        self.value = None
        self.changed_at = time.monotonic()

    def set(self, value):
        if value != self.value:
            self.changed_at = time.monotonic()
            self.value = value

    def age(self):
        return time.monotonic() - self.changed_at

    def has_held(self, seconds):
        return bool(self.value) and self.age() >= seconds


def request(path, patch=None):
    status, text = call_kubernetes(path, patch)
    if status != 200:
        raise OSError("%s: status %d" % (path, status))
    return json.loads(text)


def annotations_of(item):
    return item["metadata"].get("annotations", {})


def is_of_this_history(pod):
    variables = [one for container in pod["spec"]["containers"] for one in container.get("env", [])]
    return {"name": "HISTORY_ID", "value": os.environ["HISTORY_ID"]} in variables


def server_processes():
    container = Path("/proc/self/cgroup").read_text()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "comm").read_text() == "postgres\n" and (process / "cgroup").read_text() == container:
                yield process


# Changes whenever the postmaster has run. It is the only one of the server's processes whose parent is not among them.
def postmaster_switches():
    processes = {process.name: process for process in server_processes()}
    for process in processes.values():
        with suppress(OSError):
            status = (process / "status").read_text()
            if re.search(r"PPid:\s*(\d+)", status)[1] not in processes:
                return re.findall(r"ctxt_switches:\s*(\d+)", status)
    return None


# From the title of the startup process, because a standby accepts no connection until it is consistent.
def segment_in_replay():
    for process in server_processes():
        with suppress(OSError):
            title = (process / "cmdline").read_bytes()
            if found := re.search(rb" startup (?:recovering|waiting for) [0-9A-F]{8}([0-9A-F]{16})", title):
                return found[1].decode()
    return None


def oldest_segment_on(host):
    query = "select min(substr(name, 9)) from pg_ls_dir('pg_wal', false, false) name where length(name) = 24"
    login = dict(os.environ, PGPASSWORD=os.environ["MEMBER_PASSWORD"], PGOPTIONS="-c search_path=pg_catalog")
    command = ["psql", "-XAt", "-h", host, "-U", "controlplane_member", "-d", "postgres", "-c", query]
    return subprocess.run(command, env=login, capture_output=True, text=True, timeout=10).stdout.strip()


# To the other members this is a power loss, so Patroni's rules for an election apply. A shutdown would need the disk.
def crash():
    patroni = int(sys.argv[1])
    os.kill(patroni, signal.SIGSTOP)
    try:
        for process in server_processes():
            with suppress(OSError):
                os.kill(int(process.name), signal.SIGKILL)
    finally:
        os.kill(patroni, signal.SIGKILL)


class Monitor:
    def __init__(self):
        self.pods = {}
        self.status = {}
        self.published = None
        self.has_room = True
        self.recovered_at = 0
        self.writing = Observed()
        self.disk_error = Observed()
        self.silent = Observed()
        self.position = Observed()
        self.without_standby = Observed()
        self.stalled_at = Observed()
        self.unreachable = {name: Observed() for name in OTHERS}
        self.lost = set()

    def read_pods(self):
        pods = request("pods?labelSelector=controlplane.dev/database-scope%3D" + SCOPE)["items"]
        self.pods = {pod["metadata"]["name"]: pod for pod in pods if is_of_this_history(pod)}

    def read_status(self):
        self.status = json.loads(call_patroni("GET", "/patroni", timeout=5)[1])
        if "xlog" in self.status:
            self.position.set(self.status["xlog"])
        self.without_standby.set(self.is_primary() and not self.has_other_standby(self.status))

    def is_primary(self):
        return self.status.get("role") == "primary"

    @staticmethod
    def has_other_standby(status):
        senders = status.get("replication", [])
        return any(one["state"] == "streaming" and one["application_name"] in OTHERS for one in senders)

    def check_disk(self):
        self.writing.set(True)
        try:
            free_bytes = shutil.disk_usage("/data").free
            self.has_room = free_bytes >= ROOM_BYTES
            with open("/data/write-probe", "wb") as probe:
                probe.write(bytes(8192))
                probe.flush()
                os.fsync(probe.fileno())
            self.disk_error.set("its disk is full" if free_bytes < FULL_BYTES else None)
        except OSError as error:
            is_full = error.errno in (errno.ENOSPC, errno.EDQUOT)
            self.disk_error.set("its disk is full" if is_full else "its disk rejects writes")
        finally:
            self.writing.set(False)

    # The server responds to this before it looks for a connection slot. Patroni restarts one that has exited.
    def check_server(self):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(REPORT_SECONDS)
            self.silent.set(True)
            try:
                connection.connect("/tmp/.s.PGSQL.5432")
                connection.sendall(SSL_REQUEST)
                connection.recv(1)
            except (socket.timeout, BlockingIOError):
                if not self.is_postmaster_busy():
                    return
            except OSError:
                pass
            self.silent.set(False)

    # One that works through a backlog is only slow.
    def is_postmaster_busy(self):
        before = postmaster_switches()
        time.sleep(3)
        return postmaster_switches() != before

    # Among a hundred busy sessions, Patroni would get too little CPU time to renew its lock and respond to its probe.
    # This matters only within the container's cgroup. New sessions inherit it, so Patroni first opens its own.
    def lower_server_priority(self):
        if self.status.get("state") != "running":
            return
        own_session = (" %s postgres [local]" % os.environ["ADMIN_USER"]).encode()
        for process in server_processes():
            with suppress(OSError):
                if own_session not in (process / "cmdline").read_bytes():
                    os.setpriority(os.PRIO_PROCESS, int(process.name), SERVER_NICENESS)

    def address_of(self, name):
        return self.pods.get(name, {}).get("status", {}).get("podIP")

    # The peer's kernel responds, however busy its processes are.
    def reaches(self, name, port=PATRONI_PORT):
        address = self.address_of(name)
        with socket.socket() as connection:
            connection.settimeout(1)
            return bool(address) and connection.connect_ex((address, port)) in (0, errno.ECONNREFUSED)

    def accepts_connections(self, name):
        address = self.address_of(name)
        command = ["pg_isready", "-q", "-h", address, "-U", "controlplane_member", "-t", "2"]
        return bool(address) and subprocess.run(command).returncode == 0

    # A primary that was cut off has stopped its server, so it is not back as soon as it is reachable.
    def check_peer(self, name):
        self.unreachable[name].set(not self.reaches(name))
        # Commits continue if only Patroni's port is blocked.
        if self.unreachable[name].has_held(UNREACHABLE_SECONDS) and not self.reaches(name, SERVER_PORT):
            self.lost.add(name)
        elif name in self.lost and self.accepts_connections(name):
            self.lost.remove(name)
        if self.has_lost_primary():
            # The report must end soon after a successor has the label.
            self.read_pods()

    # The primary cannot report this itself. Its pod stays ready and keeps its label meanwhile.
    def has_lost_primary(self):
        primaries = {name for name, pod in self.pods.items() if pod["metadata"]["labels"].get(ROLE) == "primary"}
        return bool(primaries) and primaries <= self.lost

    def local_fault(self, seconds):
        if self.disk_error.has_held(seconds):
            return self.disk_error.value
        # A disk that still flushes WAL is only slow.
        if self.writing.has_held(seconds) and self.position.age() >= seconds:
            return "its disk does not respond"
        if self.silent.has_held(seconds):
            return "its server does not respond to new connections"
        return None

    def publish(self):
        fault = self.local_fault(REPORT_SECONDS)
        if fault:
            self.recovered_at = time.monotonic() + RECOVERY_SECONDS
        if not fault and self.without_standby.has_held(REPORT_SECONDS):
            fault = "no standby streams from it"
        has_recovered = not fault and time.monotonic() >= self.recovered_at
        is_fit = has_recovered and self.has_room and self.status.get("state") == "running"
        # This does not make it unfit to succeed the primary.
        if not fault and self.has_lost_primary():
            fault = "the primary does not respond to it"
        unreachable = [name for name in OTHERS if self.unreachable[name].has_held(UNREACHABLE_SECONDS)]
        annotations = {FAULT: fault, VIEW: json.dumps({"fit": is_fit, "unreachable": unreachable})}
        if annotations != self.published:
            # A request that times out may still be applied.
            self.published = None
            request("pods/" + NAME, {"metadata": {"annotations": annotations}})
            self.published = annotations

    # A successor commits only with a standby of its own, so both others must be well.
    def can_be_replaced(self, is_isolated):
        self.read_pods()
        wanted = {"fit": True, "unreachable": [NAME] if is_isolated else []}
        for name in OTHERS:
            if name not in self.pods or json.loads(annotations_of(self.pods[name]).get(VIEW, "{}")) != wanted:
                return False
            if self.reaches(name) == is_isolated:
                return False
        quorum = annotations_of(request("configmaps/%s-sync" % SCOPE))
        return quorum.get("leader") == NAME and sorted(quorum.get("sync_standby", "").split(",")) == OTHERS

    def resign_if_unable(self):
        is_isolated = all(one.has_held(ISOLATION_SECONDS) for one in self.unreachable.values())
        fault = "it reaches no standby" if is_isolated else self.local_fault(RESIGN_SECONDS)
        if not fault or not self.is_primary() or self.status.get("pause"):
            return
        if LAST_RESIGNATION.exists() and time.time() - LAST_RESIGNATION.stat().st_mtime < RESIGNATION_INTERVAL_SECONDS:
            return
        if self.can_be_replaced(is_isolated):
            RESIGNED.write_text("this member gave up the primary's role, because %s\n" % fault)
            LAST_RESIGNATION.touch()
            crash()

    # Returns the address and status of the member of this history that holds the lock and accepts writes.
    def find_primary(self):
        address = self.address_of(annotations_of(request("configmaps/%s-leader" % SCOPE)).get("leader"))
        if not address:
            return None
        code, text = call_patroni("GET", "/primary", host=address, timeout=5)
        return (address, json.loads(text)) if code == 200 else None

    def copy_if_stuck(self):
        # An attempt to stream WAL that is gone also counts as streaming for a moment, which only delays this.
        is_following = self.is_primary() or self.status.get("replication_state") == "streaming"
        may_copy = not is_following and not self.status.get("pause") and not self.local_fault(REPORT_SECONDS)
        segment = may_copy and segment_in_replay()
        primary = None
        try:
            primary = segment and self.find_primary()
        finally:
            self.stalled_at.set(primary and (primary[0], segment))
        if not self.stalled_at.has_held(MISSING_WAL_SECONDS):
            return
        address, status = primary
        if not self.stalled_at.has_held(STUCK_SECONDS) and oldest_segment_on(address) <= segment:
            return
        self.stalled_at.set(None)
        if self.has_other_standby(status):
            print("this member cannot catch up, so it copies the primary's data again")
            call_patroni("POST", "/reinitialize", '{"force": true}')
            return
        size_bytes = sum(file.stat().st_size for file in Path("/data/pgdata/base").rglob("*"))
        if shutil.disk_usage("/data").free < size_bytes + ROOM_BYTES:
            raise OSError("no room for a new copy beside the old data; raise databases.postgres.size")
        COPY_AGAIN.touch()
        crash()


def every(seconds, step, *arguments):
    def repeat():
        logged = None
        while True:
            try:
                step(*arguments)
            except Exception as error:
                if str(error) != logged:
                    logged = str(error)
                    print("monitor: %s: %s" % (step.__name__, error))
            time.sleep(seconds)

    threading.Thread(target=repeat).start()


monitor = Monitor()
every(5, monitor.read_pods)
every(2, monitor.read_status)
every(3, monitor.check_disk)
every(3, monitor.check_server)
for other in OTHERS:
    every(1, monitor.check_peer, other)
every(10, monitor.lower_server_priority)
every(1, monitor.publish)
every(0.5, monitor.resign_if_unable)
every(5, monitor.copy_if_stuck)
