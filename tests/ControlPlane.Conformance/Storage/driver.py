"""The node plug-in of the CSI driver disk.test, whose disks are the loop devices that sidecars.py attaches.

It shares no .proto file with the agent, and appends each call with all its fields, by number, to /out/NODE.calls.
usage: driver.py NODE KUBELET_DIRECTORY
"""
import os, stat, subprocess, sys
from concurrent.futures import ThreadPoolExecutor
import grpc

node, kubelet = sys.argv[1:]
home = f"{kubelet}/plugins/disk.test"


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    value = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(value)) + value


def decode(data):
    """Returns sorted (number, value) pairs. A nested message starts with a control character, unlike our strings."""
    stream, fields = iter(data), []

    def read(first):
        return first if first < 128 else first & 127 | read(next(stream)) << 7

    for tag in stream:
        value = read(next(stream))
        if tag & 7 == 2:
            value = bytes(next(stream) for _ in range(value))
            value = decode(value) if value and value[0] < 32 else value.decode()
        fields.append((tag >> 3, value))
    return sorted(fields, key=str)


def show(fields):
    return " ".join(f"{number}={{{show(value)}}}" if isinstance(value, list) else f"{number}={value}"
                    for number, value in fields)


def is_mounted(path):
    return f" {path} " in open("/proc/self/mountinfo").read()


def mount(*arguments):
    if not is_mounted(arguments[-1]):
        subprocess.run(["mount", "-n", *arguments], check=True)


def make_device(path, publish_context):
    if not os.path.exists(path):
        os.mknod(path, stat.S_IFBLK | 0o660, int(dict(publish_context)[2]))
    return path


def respond(method, request):
    match method:
        case "GetInfo":
            return field(1, "CSIPlugin") + field(2, "disk.test") + field(3, f"{home}/csi.sock") + field(4, "1.0.0")
        case "NodeGetInfo":
            return field(1, f"id-{node}") + field(2, 16) + field(3, field(1, field(1, "disk.test/zone") + field(2, "a")))
        case "NodeGetCapabilities":
            return b"".join(field(1, field(1, field(1, capability))) for capability in (1, 2, 3, 5))
        case "NodeStageVolume" if 2 in dict(request[4]):
            mount("-t", "ext4", make_device(f"{home}/{dict(request[2])[2]}", request[2]), request[3])
        case "NodePublishVolume" if 1 in dict(request[5]):
            make_device(request[4], request[2])
        case "NodePublishVolume":
            if not os.path.exists(request[4]):
                os.mkdir(request[4])
            mount(*(["--bind", request[3]] if 3 in request else ["-t", "tmpfs", "-o", "mode=755", "inline"]), request[4])
        case "NodeUnpublishVolume" | "NodeUnstageVolume":
            if is_mounted(request[2]):
                subprocess.run(["umount", "-n", request[2]], check=True)
            if method == "NodeUnpublishVolume" and os.path.exists(request[2]):
                (os.rmdir if os.path.isdir(request[2]) else os.remove)(request[2])
        case "NodeGetVolumeStats":
            return field(1, field(1, 700) + field(2, 1000) + field(3, 300) + field(4, 1))
    return b""


class Handler(grpc.GenericRpcHandler):
    def service(self, details):
        def handle(data, _):
            method, fields = details.method.split("/")[-1], decode(data)
            with open(f"/out/{node}.calls", "a") as calls:
                calls.write(f"{method} {show(fields)}\n")
            return respond(method, dict(fields))
        return grpc.unary_unary_rpc_method_handler(handle)


os.makedirs(home, exist_ok=True)
os.chdir(kubelet)
server = grpc.server(ThreadPoolExecutor(8), [Handler()])
server.add_insecure_port("unix:plugins/disk.test/csi.sock")
server.add_insecure_port("unix:plugins_registry/disk.test-reg.sock")
server.start()
server.wait_for_termination()
