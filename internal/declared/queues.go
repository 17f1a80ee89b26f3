package declared

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// declareQueues tries once to declare each queue, and returns those that need another try.
func (p *Program) declareQueues(ctx context.Context, queues []reprise.Queue, warn bool) (later []reprise.Queue) {
	hub, log := p.hub, p.log
	for _, q := range queues {
		d := history.QueueDeclaration{Queue: q.Name(), Limits: q.Limits(), Release: hub.Release}
		for name, queue := range p.registry.Inputs().Queues {
			if queue == d.Queue && p.registry.Runs(name) { // and not one of its versions
				d.Orchestrators = append(d.Orchestrators, name)
			}
		}
		slices.Sort(d.Orchestrators)
		switch follows, err := p.declareQueue(ctx, d); {
		case err == nil:
			if d.Again = true; follows {
				p.followed = append(p.followed, d)
			}
		case hub.Final(err):
			log.Error("could not declare a queue", "queue", q.Name(), "error", err)
		default:
			if warn && ctx.Err() == nil && hub.Reachable() {
				log.Warn("could not declare a queue yet; trying again", "queue", q.Name(), "error", err)
			}
			later = append(later, q)
		}
	}
	return later
}

// followQueues lets this release take over the queues of one that no longer counts.
func (p *Program) followQueues(ctx context.Context) {
	for _, d := range p.followed {
		if _, err := p.declareQueue(ctx, d); err != nil && ctx.Err() == nil {
			p.log.Debug("could not declare a queue again; trying later", "queue", d.Queue, "error", err)
		}
	}
}

func (p *Program) declareQueue(ctx context.Context, d history.QueueDeclaration) (follows bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return p.hub.DeclareQueue(ctx, d)
}
