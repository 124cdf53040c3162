"""Serves the chart's webhooks, and an aggregated API whose one Report says who asked for it."""
import base64
import json
import os
import ssl
import tempfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        _, field, value = self.path.split("?")[0].split("/")
        response = {"uid": request["uid"], "allowed": True}
        if field == "color":
            patch = json.dumps([{"op": "add", "path": "/spec/color", "value": value}])
            response.update(patchType="JSONPatch", patch=base64.b64encode(patch.encode()).decode())
        elif request["object"]["spec"]["size"] > int(value):
            response.update(allowed=False, status={"message": f"the limit is {value}"})
        self.respond(200, {**review, "response": response})

    def do_GET(self) -> None:
        version = "reports.example.com/v1"
        path = self.path.split("?")[0]
        if not self.connection.getpeercert():
            self.respond(401, {})
        elif path == f"/apis/{version}":
            reports = {"name": "reports", "kind": "Report", "namespaced": False, "verbs": ["get"]}
            self.respond(200, {"kind": "APIResourceList", "groupVersion": version, "resources": [reports]})
        elif path == f"/apis/{version}/reports/caller":
            caller = {"user": self.headers["X-Remote-User"], "groups": self.headers.get_all("X-Remote-Group")}
            self.respond(200, {"apiVersion": version, "kind": "Report", "metadata": {"name": "caller"}, **caller})
        else:
            self.respond(404, {})

    def respond(self, code: int, document: dict) -> None:
        body = json.dumps(document).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.verify_mode = ssl.CERT_OPTIONAL
tls.load_verify_locations(cadata=os.environ["PROXY_CA"])
with tempfile.NamedTemporaryFile("w") as identity:
    identity.write(os.environ["IDENTITY"])
    identity.flush()
    tls.load_cert_chain(identity.name)
# Probes of a host process use loopback, and the Service uses the node's address.
server = ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
