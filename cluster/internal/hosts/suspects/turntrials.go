package suspects

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
)

// A turn has its trial where it would run anyway, and gets its place from the same ground as the attempts. So the two
// exclude each other. Otherwise a slow innocent of one kind would die with a culprit of the other, be held for the same
// pauses, and die with it again.

// otherHosts is the scope of the turns that this node sends to other processes. It closes no node. Task hubs have no
// zero byte.
const otherHosts scope = "\x00other hosts"

const (
	// Up to maxWaitingTurns wait for a place, each up to turnAskTimeout, because they take places of their leaders
	// meanwhile. Others come again later.
	maxWaitingTurns = 4
	turnAskTimeout  = 250 * time.Millisecond
	// longestTurnTrial is how long a turn keeps other turns waiting. Its code may never return.
	longestTurnTrial = 5 * time.Second
	// turnDrain is how long a turn waits for the trials of attempts, and for attempts that run at most once. Most
	// suspects are innocent. A try waits for longestDrain.
	turnDrain = 30 * time.Second
)

// awaitTurn admits a turn, and waits for a place if it needs a trial. The caller must end a place, also after an error.
func (t *TurnWarden) awaitTurn(ctx context.Context, h Host, r Run) (a admission, p *place, err error) {
	if a, err = t.admitTurn(r); err != nil || a.level == 0 {
		return a, nil, err
	}
	req, timeout := &placeRequest{turn: r.subject, drain: turnDrain}, askTimeout
	if h != (Host{}) {
		req.Name.Scope = otherHosts
	}
	if a.own.isHeld() || a.name.isHeld() {
		req.drain = longestDrain
	}
	if r.Kind == turnKind {
		timeout = turnAskTimeout
	}
	for p == nil {
		switch p = t.warden.awaitPlace(ctx, req, timeout); {
		case p != nil:
		case r.Kind == turnKind:
			return a, nil, contract.ErrSuspect
		case ctx.Err() != nil:
			return a, nil, ctx.Err()
		}
	}
	a, err = t.admitTurn(r) // the suspect before it may have ended a process, or cleared the name
	t.warden.beginTurnTrial(p, a.level)
	return a, p, err
}

// hasRoomForTurn reports whether the trial of a turn may begin.
func (g *ground) hasRoomForTurn(req *placeRequest, now time.Time) bool {
	busy := g.fragile > 0
	for _, p := range g.places {
		if p.isTurn() && now.Sub(p.granted) < longestTurnTrial {
			return false
		}
		busy = busy || !p.isTurn()
	}
	return !busy || now.Sub(g.closedSince) >= req.drain
}

func (w *Warden) beginTurnTrial(p *place, level int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.Level, p.used, p.expires = level, true, time.Now().Add(longestTrial)
	w.keepClosed(p)
}

// keepClosed keeps the node closed until the place of a turn expires. Call with mu held.
func (w *Warden) keepClosed(p *place) {
	if now := time.Now(); now.Before(p.expires) && w.cfg.Ctx.Err() == nil {
		w.close(p.Name.Scope, now)
		time.AfterFunc(trialCheckPause, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.keepClosed(p)
		})
	}
}

func (w *Warden) endTurnTrial(p *place) {
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.ground(p.Name.Scope)
	p.expires, g.places = time.Time{}, slices.DeleteFunc(g.places, func(other *place) bool { return other == p })
}

// levelOfTrial returns the level at which a turn runs on another host; 0 if it is not on trial.
func (w *Warden) levelOfTrial(s subject) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.ground(otherHosts).places {
		if p.turn == s {
			return p.Level
		}
	}
	return 0
}
