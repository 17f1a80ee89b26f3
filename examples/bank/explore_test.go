//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// A transfer moves all of its money or none, and says which. An audit beside it sees all money.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		x.Start()
		_, err := client.CallEntity(x.Context(), x.Client, Account.Key("ann"), Deposit, 100)
		x.Must(err)
		h := exploretest.Begin(x, Move, Transfer{"ann", "bob", 30})
		if sum, err := client.Execute(x.Context(), x.Client, Audit, []string{"ann", "bob"}); x.OK(err) {
			x.Equal(sum, "100")
		}
		_, ok := exploretest.End(x, h)
		var balances []int
		for _, name := range []string{"ann", "bob"} {
			cents, err := client.CallEntity(x.Context(), x.Client, Account.Key(name), Balance, reprise.None{})
			x.Must(err)
			balances = append(balances, cents)
		}
		x.Equal(balances, map[bool]string{true: "[70 30]", false: "[100 0]"}[ok])
	})
}

func TestTransferToAClosedAccountLosesNothing(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		x.Start()
		_, err := client.CallEntity(x.Context(), x.Client, Account.Key("ann"), Deposit, 100)
		x.Must(err)
		_, err = client.CallEntity(x.Context(), x.Client, Account.Key("bob"), Close, reprise.None{})
		x.Must(err)
		_, ok := exploretest.Execute(x, Move, Transfer{"ann", "bob", 30}, ErrClosed)
		x.Equal(ok, "false")
		cents, err := client.CallEntity(x.Context(), x.Client, Account.Key("ann"), Balance, reprise.None{})
		x.Must(err)
		x.Equal(cents, "100")
	})
}
