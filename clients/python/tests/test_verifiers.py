import io
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from vectors import VECTORS

from catenary import InvalidProof
from catenary.audit import Audit, proofs_in
from catenary.verify import summary, verify_blocks

RANGE = VECTORS["an honest range"]


def answer_to(vector: dict[str, Any]) -> object:
    accepted = (vector["recoveries"], vector["recoveryKeys"])
    try:
        if "has" in vector:
            audit = Audit(vector["stream"], vector["has"], *accepted)
            records = [record for proof in proofs_in(io.StringIO(vector["proof"])) for record in audit.add(proof)]
            report = audit.finish()
        else:
            proven = verify_blocks(vector["proof"], vector["stream"], *accepted)
            records, report = proven.records, summary(proven)
    except InvalidProof:
        return "invalid"
    return {
        "records": [record.to_line() for record in records if not record.is_erased],
        "recoveries": [line for line in report if line.startswith("recovery  ")],
    }


@pytest.mark.parametrize("name", VECTORS)
def test_gives_the_expected_answer(name: str) -> None:
    assert answer_to(VECTORS[name]) == VECTORS[name]["expected"]


@pytest.mark.parametrize(
    ("arguments", "encoding", "code"),
    [
        (["audit", RANGE["stream"], "--has", RANGE["stream"]], "ascii", 0),
        (["audit", RANGE["stream"], "--has", RANGE["stream"]], "utf-16", 0),
        (["proof", RANGE["stream"]], "ascii", 1),
        (["audit", RANGE["stream"]], "ascii", 2),
        (["proof", RANGE["stream"], "--recovery-key", "ada"], "ascii", 2),
        (["erasures", "no id"], "ascii", 1),
        (["verify"], "ascii", 2),
    ],
)
def test_the_command_has_its_exit_codes(arguments: list[str], encoding: str, code: int) -> None:
    command = [str(Path(sys.executable).with_name("catenary-verify")), *arguments]
    ran = subprocess.run(command, input=RANGE["proof"].encode(encoding), capture_output=True, check=False)

    assert ran.returncode == code
    assert ran.stdout.decode().splitlines() == (RANGE["expected"]["records"] if code == 0 else [])
    assert b"Traceback" not in ran.stderr
