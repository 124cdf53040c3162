# A member's clients of Kubernetes and Patroni. As a program, it sends a method, path and body to this member's Patroni.
import base64
import http.client
import json
import os
import ssl
import sys
from contextlib import closing

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
NAME = os.environ["POD_NAME"]
SCOPE = os.environ["SCOPE"]
OTHERS = sorted({SCOPE + end for end in ("-0", "-b-0", "-c-0")} - {NAME})
ERRORS = (OSError, http.client.HTTPException)


def send(connection, method, path, body, headers):
    with closing(connection):
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


# A list is a JSON patch, and a dictionary a merge patch. Returns the status code and the body.
def call_kubernetes(path, patch=None):
    with open(ACCOUNT + "token") as token:
        headers = {"Authorization": "Bearer " + token.read()}
    connection = http.client.HTTPSConnection(
        os.environ["KUBERNETES_SERVICE_HOST"], os.environ["KUBERNETES_SERVICE_PORT"], timeout=2,
        context=ssl.create_default_context(cafile=ACCOUNT + "ca.crt"))
    path = "/api/v1/namespaces/%s/%s" % (os.environ["POD_NAMESPACE"], path)
    if patch is None:
        return send(connection, "GET", path, None, headers)
    headers["Content-Type"] = "application/%s-patch+json" % ("json" if isinstance(patch, list) else "merge")
    return send(connection, "PATCH", path, json.dumps(patch), headers)


def call_patroni(method, path, body=None, host="127.0.0.1", timeout=60):
    login = base64.b64encode(("patroni:" + os.environ["API_PASSWORD"]).encode()).decode()
    headers = {} if method == "GET" else {"Authorization": "Basic " + login}
    return send(http.client.HTTPConnection(host, 8008, timeout=timeout), method, path, body, headers)


if __name__ == "__main__":
    status, text = call_patroni(*sys.argv[1:])
    print(text)
    sys.exit(status != 200)
