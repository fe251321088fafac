package catenary

// position is a reader's place in the chain of a partition. The reader has everything below height. The block at that
// height is in segment, and follows previous.
type position struct {
	partition, segment, previous hash
	height                       uint64
	lastRecord                   *Record
}

// positionAfter returns the position after the blocks of a proof that are below a height.
func positionAfter(p *Proven, height uint64, lastRecord *Record) *position {
	at := &position{p.partition, p.segment.id, p.previous, height, lastRecord}
	if height > p.From {
		at.previous = p.hashes[height-p.From-1]
	}
	if height == p.To {
		at.height = p.nextHeight
		if p.isSealed {
			at.segment = at.previous
		}
	}
	return at
}

// checkNext checks that the proof continues here, or that only control blocks lie in between.
func (at *position) checkNext(p *Proven) {
	check(p.partition == at.partition, "it is of another partition")
	if p.From == at.height {
		checkf(p.previous == at.previous, "it continues another history from height %d on", at.height)
	} else {
		checkf(at.lacksNoRecord(p), "it goes on at height %d, instead of %d", p.From, at.height)
	}
	p.checkNotLost(at.lastRecord)
}

// A trim can delete the rest of the reader's segment. The signed seals then show that it had no record.
func (at *position) lacksNoRecord(p *Proven) bool {
	if p.previous != p.segment.id || p.From != p.segment.number(fieldBaseHeight) {
		return false
	}
	s, isKnown := p.seals[p.segment.id]
	for isKnown && !s.has(fieldRecovery) {
		id, _ := take(s.successor.one(fieldPredecessor), 32)
		if hash(id) == at.segment {
			return s.dataEnd() <= at.height && at.height <= s.height
		}
		dataEnd := s.dataEnd()
		s, isKnown = p.seals[hash(id)]
		if isKnown && dataEnd > s.height+1 {
			return false
		}
	}
	return false
}

// dataEnd returns a height from which the segment has no records. Blocks of producers directly precede a seal.
func (s seal) dataEnd() uint64 {
	switch {
	case s.has(fieldDataEnd):
		return s.number(fieldDataEnd)
	case s.has(fieldProducersHash):
		return s.height - 1
	default:
		return s.height
	}
}
