"""GET / needs no database, and POST /N inserts row N. Like most apps, it has a pool and sets no timeouts.

With a volume at /uploads, PUT /uploads/NAME stores a file, and GET /uploads/NAME returns it.
"""
import os
import queue
import signal
import sys
import threading
import time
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
        # Like many pools, it keeps a connection after an SQL error.
        if connection and connection.closed:
            connection = None
        raise
    finally:
        pool.put(connection)


def overload(minutes):
    """Keeps more clients busy than the database has connections."""
    start = time.monotonic()
    exhausted_minutes = set()
    commits = []

    def work():
        connection = None
        while (minute := (time.monotonic() - start) // 60) < minutes:
            try:
                connection = connection or psycopg2.connect(os.environ["DATABASE_URL"])
                with connection, connection.cursor() as cursor:
                    cursor.execute("INSERT INTO reports SELECT max(md5(n::text)) FROM generate_series(1, 20000) n")
                commits.append(minute)
            except psycopg2.Error as error:
                if "connection slots" in str(error) or "too many clients" in str(error):
                    exhausted_minutes.add(minute)
                connection = None
                time.sleep(1)

    execute("CREATE TABLE IF NOT EXISTS reports (digest text)")
    clients = [threading.Thread(target=work) for _ in range(110)]
    for client in clients:
        client.start()
    for client in clients:
        client.join()
    print(f"{len(commits)} commits in {len(set(commits))} minutes, no free connection in {len(exhausted_minutes)}")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        if not self.path.startswith("/uploads/"):
            self.respond(200, b"open\n")
        elif os.path.exists(self.path):
            with open(self.path, "rb") as file:
                self.respond(200, file.read())
        else:
            self.respond(404, b"")

    def do_PUT(self):
        with open(self.path, "wb") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])))
            file.flush()
            os.fsync(file.fileno())
        directory = os.open("/uploads", os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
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
elif sys.argv[1:2] == ["overload"]:
    overload(int(sys.argv[2]))
else:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    Server(("", int(os.environ["PORT"])), Handler).serve_forever()
