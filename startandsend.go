package reprise

import (
	"fmt"
	"reflect"
)

// StartAndSend sends an event to the open run that has the ID of [ChildID]. If there is none, it starts a detached one
// whose first turn sees the event:
//
//	err := reprise.StartAndSend(o, Cart, owner, Added, item, reprise.ChildID("cart-7"), reprise.ReplaceCompleted())
//
// The input and the other options count only for a new run. An instance that has completed drops the event, unless
// [ReplaceCompleted] is given. Otherwise it is like [Event.Send] and [Orchestrator.StartDetached], and has their errors.
//
// The history shows the step as a sent event. With [InQueue], it asks for a place before it knows whether a run is
// open. For that moment, it counts toward the limits of the queue.
func StartAndSend[In, Out, T any](o *Orchestration, d Orchestrator[In, Out], in In, e Event[T], data T, opts ...ChildOption) error {
	return d.plain.startAndSend(o, in, e.plain, data, reflect.TypeFor[T](), opts)
}

func (d orchestrator) startAndSend(o *Orchestration, in any, e event, data any, dataType reflect.Type, opts []ChildOption) error {
	options := d.startOptions(o, in, opts)
	replaces := options.replacesCompleted
	options.replacesCompleted = false
	child, err := d.detached(o, in, options)
	if err != nil {
		return err
	}
	if child.Instance == "" {
		return fmt.Errorf("start orchestration %q with %s: name its instance with ChildID", d.name, e.what)
	}
	child.ReplacesEnded = replaces
	sent, err := e.sent(o, child.Instance, data)
	if err != nil {
		return err
	}
	switch size, limit := len(child.Input)+len(sent.Input), o.h.Rules().PayloadLimit(); {
	case size > limit:
		err = fmt.Errorf("%w: input and data have %d bytes; at most %d are allowed together", ErrTooLarge, size, limit)
	case o.maySend() != nil:
		err = o.maySend()
	}
	if err != nil {
		return fmt.Errorf("start orchestration %q with %s: %w", d.name, e.what, err)
	}
	compareInput(o, sent, dataType)
	o.countEffect()
	o.h.StartAndSend(child, sent)
	return nil
}

// ReplaceCompleted lets [StartAndSend] replace an instance that has completed, or completes before the event reaches it.
// The old result and history are deleted, and unread events become dropped ones. Other starts refuse this option.
//
// A failed, canceled or terminated instance is never replaced. A failed run lists the event as untaken, and its
// rewind delivers it. The others drop it, and "reprise unhandled" has its data.
func ReplaceCompleted() ChildOption {
	return childOption(func(s *childOptions) { s.replacesCompleted = true })
}
