"""GET / needs no database, and POST /N inserts row N. Like most apps, it has a pool and sets no timeouts."""
import os
import queue
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2

pool = queue.Queue()
for _ in range(4):
    pool.put(None)


def execute(statement, *values):
    connection = pool.get()
    try:
        connection = connection or psycopg2.connect(os.environ["DATABASE_URL"])
        with connection, connection.cursor() as cursor:
            cursor.execute(statement, values)
    except psycopg2.Error:
        connection = None
        raise
    finally:
        pool.put(connection)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        self.respond(200, b"open\n")

    def do_POST(self):
        try:
            execute("INSERT INTO orders VALUES (%s)", int(self.path[1:]))
            self.respond(200, b"open\n")
        except psycopg2.Error as error:
            self.respond(500, str(error).encode())

    def respond(self, status, body):
        self.send_response_only(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 128


if sys.argv[1:] == ["migrate"]:
    execute("CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY)")
else:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    Server(("", int(os.environ["PORT"])), Handler).serve_forever()
