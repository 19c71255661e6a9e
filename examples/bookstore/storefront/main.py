"""The page of a book: its entry in the catalog, and its reviews if they can be had."""

import json
import signal
import sys
import urllib.error
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

CATALOG = "http://catalog:9080"
REVIEWS = "http://reviews.bookstore:9080"
# W3C Trace Context and Baggage, and the user who is signed in.
PROPAGATED = ("traceparent", "tracestate", "baggage", "x-user")
TIMEOUT_S = 30


def fetch(url, headers):
    try:
        request = urllib.request.Request(url, headers=headers)
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return {"error": error.code}
    except OSError as error:
        return {"error": str(error)}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        folder, _, book = self.path.rpartition("/")
        if self.path == "/healthz":
            return self.reply(200, {})
        if folder != "/books" or not book.isdigit():
            return self.reply(404, {"error": "no such page"})
        headers = {name: self.headers[name] for name in PROPAGATED if name in self.headers}
        entry = fetch(f"{CATALOG}/books/{book}", headers)
        reviews = fetch(f"{REVIEWS}/reviews/{book}", headers)
        self.reply(502 if "error" in entry else 200, {"book": entry, "reviews": reviews})

    def reply(self, status, value):
        body = json.dumps(value).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer(("", 9080), Handler).serve_forever()
