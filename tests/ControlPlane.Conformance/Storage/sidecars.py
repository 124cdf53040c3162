"""The storage system and the provisioner, attacher and resizer of the CSI driver disk.test.

A disk is a file in the working directory, and each attachment is a loop device of its own. Detaching fences the device
by shrinking it to one sector. The kernel frees a device once this process and its last mount are gone.
usage: sidecars.py URL, with ca.pem and client.pem in the working directory
"""
import fcntl, json, os, ssl, struct, subprocess, sys, time, urllib.error, urllib.request

DRIVER, STORAGE = "disk.test", "/apis/storage.k8s.io/v1"
SET_STATUS, GET_STATUS, AUTOCLEAR = 0x4C04, 0x4C05, 4
tls = ssl.create_default_context(cafile="ca.pem")
tls.load_cert_chain("client.pem")
http = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
devices = {}


def send(path, method="GET", body=None):
    headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    data = body and json.dumps(body).encode()
    return json.load(http.open(urllib.request.Request(sys.argv[1] + path, data, headers, method=method)))


def limit(device, size):
    status = bytearray(fcntl.ioctl(device, GET_STATUS, bytes(232)))
    struct.pack_into("Q", status, 32, size)
    struct.pack_into("I", status, 52, AUTOCLEAR)
    fcntl.ioctl(device, SET_STATUS, bytes(status))


def sync_attachment(attachment, volumes):
    name, spec = attachment["metadata"]["name"], attachment["spec"]
    path = f"{STORAGE}/volumeattachments/{name}"
    disk = volumes[spec["source"]["persistentVolumeName"]]["spec"]["csi"]["volumeHandle"]
    if "deletionTimestamp" in attachment["metadata"]:
        if device := devices.pop(name, None):
            limit(device, 512)
            os.close(device)
            print("detach", disk, spec["nodeName"], flush=True)
        send(path, "PATCH", {"metadata": {"finalizers": None}})
    elif not attachment["status"]["attached"]:
        send(path, "PATCH", {"metadata": {"finalizers": ["external-attacher/disk-test"]}})
        if not os.path.exists(disk):
            subprocess.check_output(["mkfs.ext4", "-q", "-e", "remount-ro", disk, "200M"])
        if name not in devices:
            devices[name] = os.open(subprocess.check_output(["losetup", "--find", "--show", disk]).strip(), os.O_RDWR)
            limit(devices[name], 0)
            print("attach", disk, spec["nodeName"], flush=True)
        metadata = {"device": str(os.fstat(devices[name]).st_rdev)}
        send(f"{path}/status", "PATCH", {"status": {"attached": True, "attachmentMetadata": metadata}})


def sync_claim(claim, volumes):
    metadata, spec = claim["metadata"], claim["spec"]
    size, name = spec["resources"]["requests"], spec.get("volumeName", f"pvc-{metadata['uid']}")
    if name not in volumes and metadata.get("annotations", {}).get("volume.kubernetes.io/storage-provisioner") == DRIVER:
        node = send(f"/api/v1/nodes/{metadata['annotations']['volume.kubernetes.io/selected-node']}")
        zone = {"key": "disk.test/zone", "operator": "In", "values": [node["metadata"]["labels"]["disk.test/zone"]]}
        send("/api/v1/persistentvolumes", "POST", {
            "metadata": {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": DRIVER}},
            "spec": {
                "accessModes": spec["accessModes"], "capacity": size, "storageClassName": spec["storageClassName"],
                "claimRef": {key: metadata[key] for key in ("namespace", "name", "uid")},
                "csi": {"driver": DRIVER, "volumeHandle": metadata["name"], "fsType": "ext4"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}},
                "persistentVolumeReclaimPolicy": "Delete"}})
    elif name in volumes and volumes[name]["spec"]["capacity"] != size:
        send(f"/api/v1/namespaces/{metadata['namespace']}/persistentvolumeclaims/{metadata['name']}/status", "PATCH", {
            "status": {"allocatedResources": size, "allocatedResourceStatuses": {"storage": "NodeResizePending"},
                       "conditions": [{"type": "FileSystemResizePending", "status": "True"}]}})
        send(f"/api/v1/persistentvolumes/{name}", "PATCH", {"spec": {"capacity": size}})


while True:
    try:
        attachments, claims = send(f"{STORAGE}/volumeattachments"), send("/api/v1/persistentvolumeclaims")
        known = {volume["metadata"]["name"]: volume for volume in send("/api/v1/persistentvolumes")["items"]}
        for one in attachments["items"]:
            sync_attachment(one, known)
        for one in claims["items"]:
            sync_claim(one, known)
    except urllib.error.HTTPError as rejection:
        print("error", rejection.read(), flush=True)
    time.sleep(0.5)
