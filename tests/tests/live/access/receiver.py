"""Receives webhooks, verifies them with the library of Standard Webhooks, and prints each event's number.

Every third request fails, so that the sender must repeat it.
"""

import itertools
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

from standardwebhooks import Webhook

webhook = Webhook(os.environ["SECRET"])
requests = itertools.count(1)


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        message = webhook.verify(body, dict(self.headers))
        fails = next(requests) % 3 == 0
        for event in [] if fails else message["data"]["events"]:
            print(event["number"])
        self.send_response(500 if fails else 204)
        self.end_headers()


server = HTTPServer((sys.argv[1], int(sys.argv[2])), Receiver)
print("listening")
server.serve_forever()
