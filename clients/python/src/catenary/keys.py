"""Reads Catenary's key files, and signs records. docs/reference/signatures.md has the format."""

import os
import secrets
from base64 import urlsafe_b64encode
from typing import Self

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from .verify import BASE58, PEER_ID_PREFIX, SIGNATURE_HEADER, Headers

# libp2p's encoding of an Ed25519 key: this prefix, the private key, and the public key
FILE_PREFIX = bytes.fromhex("08011240")
FILE_BYTES = 68


class Key:
    """A writer's private key. Readers see its `peer_id` as the author of its records."""

    def __init__(self, private_key: Ed25519PrivateKey) -> None:
        self._private_key = private_key
        number, digits = int.from_bytes(PEER_ID_PREFIX + private_key.public_key().public_bytes_raw()), ""
        while number:
            number, digit = divmod(number, 58)
            digits = BASE58[digit] + digits
        self.peer_id = "1" + digits

    @classmethod
    def load(cls, path: str | os.PathLike[str]) -> Self:
        """Reads a key file of Catenary. Raises OSError, or ValueError if the file is something else."""
        with open(path, "rb") as file:
            data = file.read(FILE_BYTES + 1)
        if len(data) == FILE_BYTES and data.startswith(FILE_PREFIX):
            private_key = Ed25519PrivateKey.from_private_bytes(data[4:36])
            if private_key.public_key().public_bytes_raw() == data[36:]:
                return cls(private_key)
        raise ValueError(f"{path} is not an Ed25519 private key of Catenary. Pass the file that --key takes")

    def signature_header(
        self,
        partition_id: str,
        now_ms: int,
        key: bytes | None,
        headers: Headers,
        value: bytes | None,
        record_time: int | None,
    ) -> tuple[str, bytes]:
        """Returns the header that signs a record for one partition, and has to be its last."""
        stamp = f"{self.peer_id}.{now_ms:013}.{secrets.token_hex(8)}.".encode()
        record = bytes([(value is None) | (record_time is not None) << 1])
        if record_time is not None:
            record += record_time.to_bytes(6, "little")
        record += _optional(key) + _varint(len(headers) + 1)
        for name, data in [*headers, (SIGNATURE_HEADER, stamp + b"A" * 86)]:
            record += _varint(len(name.encode())) + name.encode() + _optional(data)
        signature = self._private_key.sign(b"catenary/record/1" + partition_id.encode() + record + (value or b""))
        return SIGNATURE_HEADER, stamp + urlsafe_b64encode(signature)[:86]


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number % 128 + 128]) + _varint(number // 128)


def _optional(data: bytes | None) -> bytes:
    return _varint(0) if data is None else _varint(len(data) + 1) + data
