"""Seals and opens a phone's packets with libsrtp 2.

Arguments: the suite as libsrtp names it, the sending key, the receiving key, and the MKI to send, all three in hex.
Each line of input is an operation and a packet in hex. The answer is the result in hex, or an empty line for a refusal.
"""

import sys
from ctypes import CDLL, POINTER, Structure, byref, c_char_p, c_int, c_uint, c_ulong, c_void_p
from ctypes import create_string_buffer, pointer

ANY_INBOUND, ANY_OUTBOUND = 2, 3


class Key(Structure):
    _fields_ = [("key", c_char_p), ("mki", c_char_p), ("mki_size", c_uint)]


class Crypto(Structure):
    _fields_ = [("set_by_the_library", c_uint * 6)]


class Policy(Structure):
    _fields_ = [
        ("ssrc_type", c_int),
        ("ssrc", c_uint),
        ("rtp", Crypto),
        ("rtcp", Crypto),
        ("key", c_char_p),
        ("keys", POINTER(POINTER(Key))),
        ("key_count", c_ulong),
        ("left_at_zero", c_void_p * 8),
    ]


def context(direction, key, mki):
    policy = Policy(ssrc_type=direction, keys=pointer(pointer(Key(key, mki, len(mki)))), key_count=1)
    # SRTCP has the long tag in every suite. The first suite's name is only a macro.
    for crypto, name in [(policy.rtp, suite), (policy.rtcp, suite.replace("_32", "_80"))]:
        name = name.replace("aes_cm_128_hmac_sha1_80", "rtp_default")
        library["srtp_crypto_policy_set_" + name](byref(crypto))
    made = c_void_p()
    assert library.srtp_create(byref(made), byref(policy)) == 0
    return made


library = CDLL("libsrtp2.so.1")
assert library.srtp_init() == 0
suite = sys.argv[1]
sending_key, receiving_key, sending_mki = map(bytes.fromhex, sys.argv[2:])
sending = context(ANY_OUTBOUND, sending_key, sending_mki)
receiving = context(ANY_INBOUND, receiving_key, b"")

for line in sys.stdin:
    operation, packet = line.split()
    packet = bytes.fromhex(packet)
    buffer, length = create_string_buffer(packet, 4096), c_int(len(packet))
    if operation.startswith("protect"):
        status = library[f"srtp_{operation}_mki"](sending, buffer, byref(length), bool(sending_mki), 0)
    else:
        status = library[f"srtp_{operation}"](receiving, buffer, byref(length))
    print(buffer.raw[: length.value].hex() if status == 0 else "", flush=True)
