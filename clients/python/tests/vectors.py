"""The test vectors that the verifiers of all languages share."""

import json
from pathlib import Path
from typing import Any

FILE = Path(__file__).parents[3] / "examples/verify/vectors.json"
VECTORS: dict[str, dict[str, Any]] = {each["name"]: each for each in json.loads(FILE.read_bytes())}
