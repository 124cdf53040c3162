#!/usr/bin/env python3
"""Compares training on this host's GPU with training in `controlplane job run --gpus 1`, and checks the rest of the
GPU support against the real driver.

usage: sudo python3 benchmarks/gpu-host.py BINARY

The Python that runs it must have PyTorch with CUDA. The image is built from that Python's own files, so both sides run
the same code, and no registry is needed. It needs an idle GPU, and about 25 GiB in TMPDIR.
"""
import hashlib
import io
import json
import os
import shutil
import statistics
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

ROUNDS = 3
SLOWDOWN_MAX = 0.02

TRAIN = """
import json, os, sys, time, torch
from torch import distributed, nn

distributed.init_process_group("nccl", init_method="tcp://127.0.0.1:29511", rank=0, world_size=1)
torch.manual_seed(0)
layers = [nn.Conv2d(3, 256, 3, padding=1)]
for _ in range(8):
    layers += [nn.BatchNorm2d(256), nn.ReLU(), nn.Conv2d(256, 256, 3, padding=1)]
model = nn.Sequential(*layers, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(256, 10)).cuda()
model = nn.parallel.DistributedDataParallel(model)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01, momentum=0.9)
images, labels = torch.randn(64, 3, 64, 64, device="cuda"), torch.randint(10, (64,), device="cuda")
assert torch.backends.cudnn.is_acceptable(images)

def step():
    optimizer.zero_grad()
    loss = nn.functional.cross_entropy(model(images), labels)
    loss.backward()
    optimizer.step()
    distributed.all_reduce(loss.detach())
    return loss.item()

first = step()
for _ in range(30):
    step()
start, count = time.perf_counter(), 0
while time.perf_counter() - start < float(sys.argv[1]):
    last = step()
    count += 1
speed = count / (time.perf_counter() - start)
assert last < first, (first, last)
print("RESULT", json.dumps({
    "speed": speed, "gpu": torch.cuda.get_device_name(), "torch": torch.__version__,
    "cudnn": torch.backends.cudnn.version(), "nccl": torch.cuda.nccl.version(), "user": os.getuid()}))
if len(sys.argv) > 2:
    files = [vars(module).get("__file__") for module in list(sys.modules.values()) if hasattr(module, "__dict__")]
    files += [line.split()[-1] for line in open("/proc/self/maps") if ".so" in line]
    json.dump([file for file in files if isinstance(file, str) and file.startswith("/")], open(sys.argv[2], "w"))
distributed.destroy_process_group()
"""

WITHOUT_GPU = """
import glob, torch
print("RESULT", [torch.cuda.device_count(), len(glob.glob("/dev/nvidia*"))])
"""


def run(*command: str) -> str:
    finished = subprocess.run(command, capture_output=True, text=True, timeout=600)
    if finished.returncode != 0:
        sys.exit(f"error: {' '.join(command)[:200]}:\n{finished.stdout[-3000:]}{finished.stderr[-3000:]}")
    return finished.stdout


def result_of(output: str) -> Any:
    return json.loads(next(line for line in output.splitlines() if line.startswith("RESULT "))[7:])


def until(what: str, read: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 120
    while not (value := read()):
        if time.monotonic() > deadline:
            sys.exit(f"error: timed out waiting for {what}")
        time.sleep(1)
    return value


def image_paths(loaded: list[str], driver: str) -> set[Path]:
    """Returns the packages and libraries that the training has loaded, without any file of the driver."""
    site = Path(sysconfig.get_path("purelib"))
    paths = {Path(sysconfig.get_path("stdlib")), Path(sys.prefix, "pyvenv.cfg"), Path(sys.executable), Path("/bin/sh")}
    paths |= {*site.glob("*.dist-info"), *Path("/lib64").glob("ld-*"), *Path("/lib").glob("ld-*")}
    for file in map(Path, loaded):
        if file.is_relative_to(site):
            paths.add(site / file.relative_to(site).parts[0])
        elif not file.name.endswith(f".so.{driver}"):
            paths.add(file)
            paths |= {link for link in file.parent.glob("*.so*") if link.is_symlink() and link.resolve() == file}
    return {path for path in paths if path.exists()}


def write_image(archive: Path, paths: set[Path]) -> None:
    """Writes an archive as `docker save` does."""
    layer = archive.with_suffix(".layer")
    with tarfile.open(layer, "w") as tar:
        added: set[Path] = set()

        def add(path: Path) -> None:
            """Adds a path, and every symlink on the way to it."""
            current = Path("/")
            for index, name in enumerate(path.parts[1:], 2):
                current = current.parent if name == ".." else current / name
                is_last = index == len(path.parts)
                if current not in added and not any(parent in whole for parent in current.parents):
                    tar.add(current, recursive=is_last)
                    added.add(current)
                    if is_last:
                        whole.add(current)
                if current.is_symlink():
                    return add(Path(current.parent, current.readlink(), *path.parts[index:]))

        whole: set[Path] = set()
        for path in sorted(paths):
            add(path)
        if Path("/tmp") not in added:
            tar.add("/tmp", recursive=False)
    with layer.open("rb") as content:
        digest = hashlib.file_digest(content, "sha256").hexdigest()
    config = {
        "os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
        "config": {"Env": ["PATH=/usr/bin:/bin"]}, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}
    manifest = [{"Config": "config.json", "RepoTags": ["pytorch:host"], "Layers": ["layer.tar"]}]
    with tarfile.open(archive, "w") as tar:
        tar.add(layer, "layer.tar")
        for name, document in (("config.json", config), ("manifest.json", manifest)):
            data = json.dumps(document).encode()
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    layer.unlink()


def check(binary: str, work: Path) -> None:
    def get(*what: str) -> Any:
        return json.loads(run(binary, "get", *what, "-o", "json"))

    def job(name: str, image: str, flags: list[str], *command: str) -> str:
        return run(binary, "job", "run", "-n", "team", "--name", name, "--image", image, "--cpus", "2", *flags,
                   "--", *command)

    def labels() -> dict[str, str]:
        nodes = get("nodes")["items"]
        return {name: value for node in nodes for name, value in node["metadata"]["labels"].items() if "nvidia" in name}

    def use() -> Any:
        jobs = json.loads(run(binary, "job", "list", "-n", "team", "-o", "json"))["items"]
        return next((one for one in jobs if one["name"] == "watched" and (one["gpuBusyPercent"] or 0) > 80), None)

    driver = run("nvidia-smi", "--query-gpu=driver_version", "--format=csv,noheader").split()[0]
    found = until("the node's labels", labels)
    print("driver", driver, "labels", found)
    train = [sys.executable, "-c", TRAIN]
    print("host:", result_of(run(*train, "1", str(work / "loaded.json"))))
    write_image(work / "image.tar", image_paths(json.loads((work / "loaded.json").read_text()), driver))
    print(f"image: {(work / 'image.tar').stat().st_size >> 20} MiB")
    (work / "team.json").write_text(json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {
        "name": "team", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}))
    run(binary, "apply", "-f", str(work / "team.json"))

    seen = result_of(job("none", str(work / "image.tar"), [], sys.executable, "-c", WITHOUT_GPU))
    print("GPUs and device nodes without a request:", seen)
    assert seen == [0, 0]
    image = get("job", "none", "-n", "team")["spec"]["template"]["spec"]["containers"][0]["image"]
    gpu = ["--gpus", "1", "--gpu-model", found["nvidia.com/gpu.product"]]
    print("nvidia-smi in a task:", job("smi", image, gpu, "nvidia-smi", "-L").strip())

    bare, contained = [], []
    for number in range(ROUNDS):
        bare.append(result_of(run(*train, "8"))["speed"])
        result = result_of(job(f"train-{number}", image, gpu, *train, "8"))
        contained.append(result["speed"])
        print(f"steps per second: host {bare[-1]:.2f}, task {result}")
    ratio = statistics.median(contained) / statistics.median(bare)
    print(f"the task has {ratio:.2%} of the host's speed")

    job("watched", image, [*gpu, "--detach"], *train, "100")
    until("a busy GPU in job list", use)
    print(run(binary, "job", "list", "-n", "team"))
    print(run("nvidia-smi", "--query-gpu=utilization.gpu,memory.used,memory.total", "--format=csv"))
    print(use())
    run(binary, "job", "cancel", "-n", "team", "watched")
    assert ratio >= 1 - SLOWDOWN_MAX


def main() -> None:
    if len(sys.argv) != 2 or os.geteuid() != 0:
        sys.exit(__doc__)
    binary = os.path.abspath(sys.argv[1])
    work = Path(tempfile.mkdtemp(prefix="gpu-host-"))
    os.chdir(work)
    os.environ["KUBECONFIG"] = str(work / "cluster/kubeconfig")
    with open("cluster.log", "w") as log:
        cluster = subprocess.Popen(
            [binary, "dev", "--data", "cluster", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0",
             "--kubelet-dir", "kubelet"], stdout=log, stderr=log)
    try:
        until("the cluster", lambda: cluster.poll() is not None or "Ready" in Path("cluster.log").read_text())
        check(binary, work)
    except BaseException:
        print(Path("cluster.log").read_text()[-3000:], file=sys.stderr)
        subprocess.run([binary, "get", "events", "-A"])
        raise
    finally:
        cluster.terminate()
        cluster.wait()
        shutil.rmtree(work, ignore_errors=True)


if __name__ == "__main__":
    main()
