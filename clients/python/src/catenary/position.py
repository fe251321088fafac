"""A reader's place in the chain of a partition, and the rules for the proof that may follow. It does no I/O."""

from dataclasses import dataclass

from . import audit, verify
from .verify import Proven, Record, Seal, check


@dataclass(frozen=True, slots=True)
class Position:
    """The reader has everything below `height`. The block at that height is in `segment`, and follows `previous`."""

    partition: bytes
    segment: bytes
    height: int
    previous: bytes
    last_record: Record | None

    def check_next(self, proven: Proven) -> None:
        """Raises InvalidProof unless the proof continues here, or only control blocks lie in between."""
        check(proven.partition == self.partition, "it is of another partition")
        if proven.start == self.height:
            check(proven.previous == self.previous, f"it continues another history from height {self.height} on")
        else:
            check(self._lacks_no_record(proven), f"it goes on at height {proven.start}, instead of {self.height}")
        audit.check_not_lost(self.last_record, proven)

    def _lacks_no_record(self, proven: Proven) -> bool:
        """A trim can delete the rest of the reader's segment. The signed seals then show that it had no record."""
        if proven.previous != proven.segment.id or proven.start != proven.segment.descriptor.one(verify.BASE_HEIGHT):
            return False
        seal = proven.seals.get(proven.segment.id)
        while seal is not None and seal.message.one(verify.RECOVERY) is None:
            sealed = seal.successor.descriptor.one(verify.PREDECESSOR)
            if sealed == self.segment:
                return _data_end(seal) <= self.height <= seal.height
            earlier = proven.seals.get(sealed)
            if earlier is not None and _data_end(seal) > earlier.height + 1:
                return False
            seal = earlier
        return False


def position_after(proven: Proven, height: int, last_record: Record | None) -> Position:
    """Returns the position after the blocks of a proof that are below a height."""
    previous = proven.hashes[height - proven.start - 1] if height > proven.start else proven.previous
    if height < proven.end:
        return Position(proven.partition, proven.segment.id, height, previous, last_record)
    segment = previous if proven.is_sealed else proven.segment.id
    return Position(proven.partition, segment, proven.next_height, previous, last_record)


def _data_end(seal: Seal) -> int:
    """Returns a height from which a segment has no records. Blocks of producers directly precede a seal."""
    has_producers = seal.message.one(verify.PRODUCERS_HASH) is not None
    return int(seal.message.one(verify.DATA_END, seal.height - has_producers))
