package client

import (
	"github.com/reprise-run/reprise/history"
)

// Queue returns the queue and the key of the run that the request may start. The name is empty if there is none, or
// if the request is not valid. To keep the order of a key, deliver its requests one after the other.
func (p Prepared) Queue() (name, key string) {
	_, req, _, err := p.unpack()
	if err != nil {
		return "", ""
	}
	start := startIn(req)
	if tagged := history.QueueOfTags(start.GetTags()); tagged != nil && start.GetQueue() == nil {
		return tagged.Queue, tagged.Key
	}
	return start.GetQueue().GetQueue(), start.GetQueue().GetKey()
}
