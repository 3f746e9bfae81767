"""An SMTP server that demands STARTTLS and a sign-in, and prints each mail as a line of JSON.

It never answers the first mail, so that its sender can be killed before it knows whether the mail was taken.
"""

import asyncio
import email
import email.policy
import json
import ssl
import sys
import threading

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult


class Mailbox:
    mails = 0

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.strict)
        files = [part.get_content() for part in mail.iter_attachments()]
        print(json.dumps({"id": mail["Message-ID"], "subject": mail["Subject"], "to": envelope.rcpt_tos, "files": files}))
        self.mails += 1
        if self.mails == 1:
            await asyncio.Event().wait()
        return "250 OK"


def sign_in(server, session, envelope, mechanism, given):
    return AuthResult(success=(given.login, given.password) == (b"tandem", b"correct-horse-battery"), handled=False)


tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain("certs/web.pem", "certs/web.key")
host, port = sys.argv[1], int(sys.argv[2])
Controller(Mailbox(), host, port, tls_context=tls, require_starttls=True, authenticator=sign_in, auth_required=True).start()
print("listening")
threading.Event().wait()
