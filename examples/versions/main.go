package main

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/local"
	"github.com/reprise-run/reprise/examples/internal/outside"
)

type Order struct {
	Item  string
	Cents int
}

// Fulfil returns the number of a parcel. All versions have the same name, input and output.
var (
	Fulfil   = reprise.NewOrchestrator[Order, int]("versions.fulfil")
	FulfilV1 = Fulfil.Version("1.0")
	FulfilV2 = Fulfil.Version("2.0")

	Packed   = reprise.NewEvent[reprise.None]("packed")
	Charge   = reprise.NewActivity[Order, int]("versions.charge")
	Ship     = reprise.NewActivity[Order, int]("versions.ship")
	Announce = reprise.NewActivity[Order, int]("versions.announce")
)

// fulfilFirst is version 1.0 in the first release. Only the test needs it. In a real
// program it has become fulfilV1.
func fulfilFirst(o *reprise.Orchestration, order Order) (int, error) {
	if _, err := Charge.Call(o, order); err != nil {
		return 0, err
	}
	if _, err := Packed.Receive(o).Await(o); err != nil {
		return 0, err
	}
	return Ship.Call(o, order)
}

// fulfilV1 is version 1.0 in the second release. The patch adds a step for orders that have
// not passed this place.
func fulfilV1(o *reprise.Orchestration, order Order) (int, error) {
	if o.Patched("announce-charge") {
		if _, err := Announce.Call(o, order); err != nil {
			return 0, err
		}
	}
	if _, err := Charge.Call(o, order); err != nil {
		return 0, err
	}
	if _, err := Packed.Receive(o).Await(o); err != nil {
		return 0, err
	}
	return Ship.Call(o, order)
}

// fulfilV2 is version 2.0. It charges after packing.
func fulfilV2(o *reprise.Orchestration, order Order) (int, error) {
	if _, err := Packed.Receive(o).Await(o); err != nil {
		return 0, err
	}
	if _, err := Charge.Call(o, order); err != nil {
		return 0, err
	}
	return Ship.Call(o, order)
}

type shop struct{ world outside.World }

func (s shop) charge(ctx context.Context, order Order) (int, error) {
	return s.world.Post(ctx, "/charges", order)
}

func (s shop) ship(ctx context.Context, order Order) (int, error) {
	return s.world.Post(ctx, "/parcels", order.Item)
}

func (s shop) announce(ctx context.Context, order Order) (int, error) {
	return s.world.Post(ctx, "/letters", fmt.Sprintf("We charge %d cents.", order.Cents))
}

// bindFirst binds the code of the first release.
func bindFirst(r *reprise.Registry, world outside.World) {
	s := shop{world}
	reprise.Bind(r, FulfilV1, fulfilFirst)
	reprise.Bind(r, Charge, s.charge)
	reprise.Bind(r, Ship, s.ship)
}

// bindSecond binds the code of the second release. It has both versions, because there are
// orders of both.
func bindSecond(r *reprise.Registry, world outside.World) {
	s := shop{world}
	reprise.Bind(r, FulfilV1, fulfilV1)
	reprise.Bind(r, FulfilV2, fulfilV2)
	reprise.Bind(r, Charge, s.charge)
	reprise.Bind(r, Ship, s.ship)
	reprise.Bind(r, Announce, s.announce)
}

func main() {
	local.Run(bindSecond, func(ctx context.Context, c *client.Client) error {
		for _, version := range []reprise.Orchestrator[Order, int]{FulfilV1, FulfilV2} {
			h, err := client.Run(ctx, c, version, Order{"lamp", 4200})
			if err != nil {
				return err
			}
			if err := client.Raise(ctx, c, h.ID(), Packed, reprise.None{}); err != nil {
				return err
			}
			parcel, err := h.Result(ctx)
			if err != nil {
				return err
			}
			fmt.Printf("version %s: the lamp is in parcel %d\n", version.VersionName(), parcel)
		}
		return nil
	})
}
