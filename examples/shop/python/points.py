"""Awards loyalty points, as a TCC action in the global transaction of each purchase.

    settee runtime run --app-id points --app-port 8000 --resources-path resources.yaml \\
        -- python3 points.py points.sqlite

The runtime registers the branch, and repeats the confirm or cancel until it succeeds. This program
only serves the three routes of resources.yaml, and needs nothing but the standard library.
"""

import itertools
import json
import os
import socketserver
import sqlite3
import sys
import threading
import uuid
from http.server import BaseHTTPRequestHandler

SCHEMA = """
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS members (
  user_id TEXT NOT NULL PRIMARY KEY,
  balance INTEGER NOT NULL DEFAULT 0,
  reserved INTEGER NOT NULL DEFAULT 0
);
-- It has no unique key, so that the audit would see an order that was awarded twice.
CREATE TABLE IF NOT EXISTS awards (order_id TEXT NOT NULL, points INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS calls (route TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS settee_barrier (
  id TEXT NOT NULL PRIMARY KEY,
  name TEXT NOT NULL,
  attempt TEXT NOT NULL,
  created_at TEXT NOT NULL
);
"""

CENTS_PER_POINT = 10
# Every nth confirm or cancel commits but gets no response, so the runtime repeats it. 0 drops none.
DROP_PERIOD = int(os.environ.get("DROP_PERIOD", "0"))
# For each phase, the states of the barrier in which its work must be skipped.
SKIPPED_STATES = {"do": ("do", "confirmed"), "confirm": ("confirmed",), "cancel": ("cancelled", "barred")}


class BarrierError(Exception):
    """The phase contradicts an earlier one, such as a try after its cancel."""


def enter_barrier(db: sqlite3.Connection, barrier_id: str, label: str, phase: str) -> bool:
    """Returns whether to do the work. Call it in the local transaction that does the work."""
    attempt = str(uuid.uuid4())
    if phase in ("do", "cancel"):
        # A cancel without a try leaves the row "barred", which blocks a late try.
        state = "do" if phase == "do" else "barred"
        insert = "INSERT OR IGNORE INTO settee_barrier VALUES (?, ?, ?, datetime('now'))"
        if db.execute(insert, (barrier_id, f"{state} {label}", attempt)).rowcount == 1:
            return phase == "do"
    if phase in ("confirm", "cancel"):
        state = "confirmed" if phase == "confirm" else "cancelled"
        update = "UPDATE settee_barrier SET name = ?, attempt = ? WHERE id = ? AND name = ?"
        if db.execute(update, (f"{state} {label}", attempt, barrier_id, f"do {label}")).rowcount == 1:
            return True
    row = db.execute("SELECT name FROM settee_barrier WHERE id = ?", (barrier_id,)).fetchone()
    state = row[0].split(" ")[0] if row else "none"
    if state in SKIPPED_STATES.get(phase, ()):
        return False
    raise BarrierError(f'the barrier refuses "{phase}" for "{label}" in the state "{state}"')


def reserve(db: sqlite3.Connection, award: dict) -> None:
    db.execute("INSERT OR IGNORE INTO members (user_id) VALUES (:user)", award)
    db.execute("UPDATE members SET reserved = reserved + :points WHERE user_id = :user", award)


def confirm(db: sqlite3.Connection, award: dict) -> None:
    db.execute(
        "UPDATE members SET reserved = reserved - :points, balance = balance + :points WHERE user_id = :user",
        award,
    )
    db.execute("INSERT INTO awards VALUES (:order, :points)", award)


def cancel(db: sqlite3.Connection, award: dict) -> None:
    db.execute("UPDATE members SET reserved = reserved - :points WHERE user_id = :user", award)


ROUTES = {"/points/reserve": reserve, "/points/confirm": confirm, "/points/cancel": cancel}


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, port: int, database_path: str) -> None:
        self.db = sqlite3.connect(database_path, isolation_level=None, check_same_thread=False)
        self.db.executescript(SCHEMA)
        # The threads share the connection, so they run one transaction at a time.
        self.db_lock = threading.Lock()
        self.decision_numbers = itertools.count(1)
        super().__init__(("127.0.0.1", port), Handler)

    def handle_error(self, request, client_address) -> None:
        # A runtime that is killed resets its connections.
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def do_GET(self) -> None:
        # The shop asks for the process id, to kill this process.
        if self.path == "/pid":
            return self.respond(200, os.getpid())
        self.respond(404, {"error": f'there is no route "{self.path}"'})

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", "0")))
        work = ROUTES.get(self.path)
        if work is None:
            return self.respond(404, {"error": f'there is no route "{self.path}"'})
        try:
            order = json.loads(body)
            points = order["amount"] // CENTS_PER_POINT
            award = {"order": order["orderId"], "user": order["userId"], "points": points}
        except (ValueError, KeyError, TypeError):
            return self.respond(400, {"error": "the body must be JSON with orderId, userId and amount"})
        keys = [self.headers.get(f"barrier-{name}", "") for name in ("id", "label", "phase")]
        try:
            with self.server.db_lock, self.server.db as db:
                db.execute("BEGIN IMMEDIATE")
                db.execute("INSERT INTO calls VALUES (?)", (self.path,))
                if enter_barrier(db, *keys):
                    work(db, award)
        except (BarrierError, sqlite3.Error) as error:
            return self.respond(500, {"error": str(error)})
        if work is not reserve and DROP_PERIOD > 0 and next(self.server.decision_numbers) % DROP_PERIOD == 0:
            self.close_connection = True
        else:
            self.respond(200, {"points": points})

    def respond(self, status: int, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response_only(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    Server(int(os.environ["APP_PORT"]), sys.argv[1]).serve_forever()
