package console

import "github.com/reprise-run/reprise/history"

func (e *explanation) sayLink(text, url string) {
	e.Sentence = append(e.Sentence, phrase{link: link{text, url}})
}

// addPlace says in which queue a run waits, and who has the places.
func (e *explanation) addPlace(v *visit, c history.Cause) {
	p, view := c.Position(), keyView{v: v, kind: "queue", name: c.Target}
	e.say("a place in queue ")
	e.sayLink(c.Target, v.To("queue", "name", c.Target))
	if p.Key != "" {
		e.say(" for ")
		e.Sentence = append(e.Sentence, phrase{link: view.KeyLink(p.Key)})
	}
	if rank := p.Rank(); rank != "" {
		e.say(", as %s", rank)
	}
	if obstacle := c.QueueObstacle(); obstacle != "" {
		e.say(": %s", obstacle)
	}
	if c.State != history.QueueKeyFull && c.State != history.QueueAllFull || len(p.Holders) == 0 {
		return
	}
	before := ", by "
	for _, id := range p.Holders {
		e.say("%s", before)
		e.sayLink(string(id), v.Of(id))
		before = ", "
	}
	if more := p.Limit - len(p.Holders); more > 0 {
		e.say(" and %s more", number(more))
	}
}

// addPermit says for which limiter an attempt waits, and who has closed that.
func (e *explanation) addPermit(v *visit, w *history.LimiterWait) {
	e.say(", which needs a permit")
	if w == nil {
		return
	}
	e.say(" of limiter ")
	e.sayLink(w.Limiter, v.To("limiter", "name", w.Limiter))
	if w.Key != "" {
		e.say(" for ")
		e.Sentence = append(e.Sentence, phrase{link: keyView{v: v, kind: "limiter", name: w.Limiter}.KeyLink(w.Key)})
	}
	switch {
	case w.Hold != nil:
		e.say(". That is closed")
		e.sayTime(" until ", w.Hold.Until)
		e.say(", %s", w.Hold.Origin())
	case w.Rates != history.Rates{}:
		e.say(". That allows %v", w.Rates)
	}
}

// needsOperator reports whether a queue or a limiter lets nothing pass until a person acts.
func needsOperator(c history.Cause) bool {
	return c.State == history.QueuePaused || c.State == history.QueueKeyPaused || c.State == history.QueueUndeclared ||
		c.Limiter != nil && c.Limiter.Hold != nil && c.Limiter.Hold.Until.IsZero()
}

func remedyOfPlace(v *visit, c history.Cause) *link {
	view := keyView{v: v, kind: "queue", name: c.Target}
	switch c.State {
	case history.QueuePaused:
		return &link{"Resume the queue…", view.Act("resume")}
	case history.QueueKeyPaused:
		view.key = new(c.Position().Key)
		return &link{"Resume the key…", view.Act("resume")}
	case history.QueueBehindUnknown:
		if earlier := c.Position().Holders; len(earlier) > 0 {
			return &link{"See the earlier run", v.Of(earlier[0])}
		}
	case history.QueueUndeclared:
		return &link{"Set limits…", view.Act("limits")}
	}
	return nil
}
