package goworker

import (
	"time"

	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// claim tells the node of the main connection which attempts have no connection. Call [attempts.attach] after the
// next offer.
func (as *attempts) claim(conn *workerconn.Conn, method workerconn.Method) error {
	as.mu.Lock()
	defer as.mu.Unlock()
	var all []workerwire.Claim
	for id, a := range as.byID {
		if a.conn != nil {
			continue
		}
		c := workerwire.Claim{Attempt: id, Activity: a.task.Name, Number: a.task.Number, Age: time.Since(a.began), Timeout: a.task.Timeout}
		if a.task.Options != nil {
			c.HeartbeatTimeout = a.task.Options.HeartbeatTimeout
		}
		if a.forgotten { // its function runs on, and must count towards the limits of the new node, too
			a.forgotten, a.result.Lost = false, true
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil
	}
	return workerwire.Send(conn, method, all[:min(len(all), workerwire.MaxClaims)])
}

// attach makes the attempts without a connection report on the main one. What they sent on their last one may be lost.
func (as *attempts) attach(main *workerconn.Conn) {
	as.mu.Lock()
	defer as.mu.Unlock()
	// All progress at once may be what has ended the last connection. Then most of it waits for its next heartbeat.
	wary, bytes := time.Since(as.attached) < shortConnection, 0
	as.main, as.attached = main, time.Now()
	for _, a := range as.byID {
		if a.conn != nil {
			continue
		}
		bytes += len(a.progress)
		a.conn, a.unsent.progress = main, a.progress != nil
		a.unsent.beat = a.unsent.beat || a.unsent.progress && (!wary || bytes <= blamedBytes)
		a.unsent.result = a.result != nil && !a.forgotten
	}
	as.sendAll()
}

// detach takes the attempts off a connection that has ended.
func (as *attempts) detach(conn *workerconn.Conn) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if as.main == conn {
		as.main = nil
	}
	for _, a := range as.byID {
		if a.conn == conn {
			a.conn = nil
		}
	}
	as.writeAgain(conn)
}
