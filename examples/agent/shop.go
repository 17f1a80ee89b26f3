package main

import (
	"context"
	"fmt"
	"sync"

	"github.com/reprise-run/reprise"
)

// The tools take the number of an order.
var (
	FindOrder = reprise.NewActivity[string, string]("shop.find_order", reprise.NoEffect(), retry, timeout)
	Refund    = reprise.NewActivity[string, string]("shop.refund", retry, timeout)
)

var orders = map[string]string{"7": "a chair for 90 euros", "42": "a lamp for 35 euros"}

// shop stands for your own systems. It is safe for concurrent use.
type shop struct {
	refunds sync.Map // orders by idempotency key
}

func (s *shop) findOrder(_ context.Context, order string) (string, error) {
	what, ok := orders[order]
	if !ok {
		return "", reprise.NonRetryable(fmt.Errorf("there is no order %s", order))
	}
	return fmt.Sprintf("Order %s is %s.", order, what), nil
}

// refund may run again after a crash. The key is the same then, so the shop pays once.
func (s *shop) refund(ctx context.Context, order string) (string, error) {
	if _, err := s.findOrder(ctx, order); err != nil {
		return "", err
	}
	s.refunds.Store(reprise.Attempt(ctx).Key, order)
	return fmt.Sprintf("Order %s is refunded.", order), nil
}
