"""Verifies the files of Catenary without a cluster. Each command reads standard input, and has its own --help.

catenary-verify proof STREAM-ID < PROOF                  one proof
catenary-verify audit STREAM-ID --has TOKEN < PROOFS     the proofs of a range
catenary-verify erasures STREAM-ID < FILE                the nodes' statements about erasures
"""

import argparse
import sys

from . import audit, erasure, verify

COMMANDS = {"proof": verify.main, "audit": audit.main, "erasures": erasure.main}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", choices=COMMANDS)
    command = parser.parse_args(sys.argv[1:2]).command
    COMMANDS[command](sys.argv[2:], f"catenary-verify {command}")
