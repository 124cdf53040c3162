# Patroni's on_role_change. Until its node is declared lost, a dead primary would keep its label, and so its place in
# the Service.
import sys
import time

from member_api import ERRORS, OTHERS, call_kubernetes

label = "/metadata/labels/controlplane.dev~1database-role"
patch = [{"op": "test", "path": label, "value": "primary"}, {"op": "remove", "path": label}]
pending = list(OTHERS)
while pending and sys.argv[2] == "primary":
    try:
        status, _ = call_kubernetes("pods/" + pending[0], patch)
        if status in (200, 404, 422):
            pending.pop(0)
            continue
    except ERRORS as error:
        print("cannot remove the former primary's label:", error)
    time.sleep(0.5)
