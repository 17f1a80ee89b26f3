package leader

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// secret is [Config].Secret with its default.
func (c *Config) secret() history.Secret {
	if c.Secret == nil {
		return nil
	}
	return c.Secret()
}

// createSeeded is [instances.create] that also gives the execution its generation. It returns the Extra for its start.
// generated says that nobody chose the ID.
func (is *instances) createSeeded(in *loadedInstance, started *history.ExecutionStarted, generated bool) (extra []byte, err error) {
	before := in.record
	is.create(in, started)
	return partition.NextGeneration(&is.state, is.cfg.secret(), in.addr, in.record, before, generated)
}
