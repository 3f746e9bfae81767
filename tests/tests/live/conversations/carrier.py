"""A carrier with several domains at one address. It answers 200 to a request for the domain that its connection has
asked for by SNI, and 404 to any other.

It needs no certificate of its clients, but checks one that is shown, and trusts no authority.
Its arguments are an address, a port, and for each domain DOMAIN=FILES, where FILES.pem and FILES.key exist.
"""

import ssl
import sys
from socketserver import StreamRequestHandler, ThreadingTCPServer

REPEATED = (b"via:", b"from:", b"to:", b"call-id:", b"cseq:")


def choose(connection, domain, _):
    connection.domain = domain
    connection.context = contexts[domain]


def context_of(files):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{files}.pem", f"{files}.key")
    context.verify_mode = ssl.CERT_OPTIONAL
    context.sni_callback = choose
    return context


class Server(ThreadingTCPServer):
    allow_reuse_address = True


class Carrier(StreamRequestHandler):
    def setup(self):
        self.request = next(iter(contexts.values())).wrap_socket(self.request, server_side=True)
        super().setup()

    def handle(self):
        head = []
        for line in self.rfile:
            if line.strip():
                head.append(line)
            elif head:
                status = b"200 OK" if self.request.domain.encode() in head[0] else b"404 Not Found"
                repeated = b"".join(field for field in head if field.lower().startswith(REPEATED))
                self.wfile.write(b"SIP/2.0 %s\r\n%sContent-Length: 0\r\n\r\n" % (status, repeated))
                head = []


contexts = {domain: context_of(files) for domain, files in (word.split("=", 1) for word in sys.argv[3:])}
server = Server((sys.argv[1], int(sys.argv[2])), Carrier)
print("listening", flush=True)
server.serve_forever()
