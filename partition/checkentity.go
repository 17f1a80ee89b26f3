package partition

// checkEntity verifies the rows that only entities have.
func (in *foundRows) checkEntity(inbox []*InboxMessage) {
	rec, e := in.record, in.record.Entity
	if e == nil || !in.addr.ID.IsEntity() {
		in.bad("is an entity by its ID: %t, by its record: %t", in.addr.ID.IsEntity(), e != nil)
		return
	}
	if !in.listed || !e.Listed {
		in.bad("list of entities: %t, the record says %t", in.listed, e.Listed)
	}
	if rec.IsGone() {
		in.bad("is an entity with nothing, and still there")
	}
	if e.Scheduled != int64(len(in.signals)) {
		in.bad("has %d scheduled operations, the record says %d", len(in.signals), e.Scheduled)
	}
	timers := 0
	for t := range in.timers {
		if t.Kind == SignalTimer {
			timers++
		}
	}
	if timers != len(in.signals) {
		in.bad("has %d scheduled operations and %d timers for them", len(in.signals), timers)
	}
	if e.Scheduled == 0 && rec.ScheduledBytes > 0 {
		in.bad("has no scheduled operations, the record says %d bytes", rec.ScheduledBytes)
	}
	for number, row := range in.states {
		if row.first && (number != e.State || row.pieces != e.Pieces) {
			in.bad("has state %d of %d pieces, the record says %d of %d", number, row.pieces, e.State, e.Pieces)
		}
	}
	if e.State != 0 && !in.states[e.State].first {
		in.bad("its state %d is missing", e.State)
	}
}

// checkStateSize compares the size of the state with the record. Records of older versions have none.
func (in *foundRows) checkStateSize(r Reader) error {
	e := in.record.Entity
	if e == nil || in.record.Bytes == 0 {
		return nil
	}
	if row := in.states[e.State]; e.State != 0 && (!row.first || row.pieces != e.Pieces) {
		return nil // it cannot be read, and checkEntity reports that
	}
	state, err := ReadState(r, in.addr, in.record)
	if err == nil && int64(len(state)) != in.record.Bytes {
		in.bad("its state has %d bytes, the record says %d", len(state), in.record.Bytes)
	}
	return err
}
