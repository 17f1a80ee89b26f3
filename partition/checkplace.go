package partition

import "github.com/reprise-run/reprise/history"

// checkPlace compares what the record says about the queue with the history and the inbox.
func (in *foundRows) checkPlace(events []history.Event, inbox []*InboxMessage) {
	rec, p := in.record, in.record.Place
	if p == nil {
		return
	}
	for id, c := range in.calls {
		if held := c.HeldIn != 0; held != p.Rewound {
			in.bad("call %d is held back: %t; it waits for a place after a rewind: %t", id, held, p.Rewound)
		}
	}
	want, decision := PlaceHeld, int32(0)
	follow := func(e history.Event) {
		if next, ok := placeAfter(e.Body); ok {
			want, decision = next, e.ID
		}
	}
	for _, e := range events {
		follow(e)
	}
	for _, m := range inbox {
		follow(m.Event)
	}
	if p.Idle && (want != PlaceHeld || p.away == p.IsWaking() || !onlyWaits(rec)) {
		in.bad("it is idle, but has work, or has given its place up in another way")
	}
	if p.LacksKey() && !rec.NeedsCheck() && (rec.Status != history.Pending || !isBeforeFirstTurn(rec)) {
		in.bad("it has had a turn, and lacks its key")
	}
	if rec.Status.Ended() || rec.StartArmed || p.IsIdle() || p.LacksKey() && p.State == PlaceNone {
		want = PlaceNone
	}
	if p.State != want && (want != PlaceHeld || p.State != PlaceAsked) {
		in.bad("its place is %s by its history, the record says %s", want, p.State)
	}
	if want == PlaceReturning && p.Decision != decision {
		in.bad("decision %d waits for a place, the record says %d", decision, p.Decision)
	}
	begins := rec.Status == history.Pending || rec.isSetUp && rec.JustContinued() && !p.Until.IsZero() // see askForNewPlace
	if needs := p.State == PlaceAsked && begins && !rec.Deadline.IsZero(); needs == p.Until.IsZero() {
		in.bad("needs a timer for its deadline while it waits for a place: %t, the record says %t", needs, !needs)
	}
}
