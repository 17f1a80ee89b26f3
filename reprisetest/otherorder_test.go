//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestAdviceForARangeOverAMapNamesTheOrder(t *testing.T) {
	for kind, pay := range map[string]func(*reprise.Orchestration, string) error{
		"other input": func(o *reprise.Orchestration, name string) error {
			_, err := wagePay.Call(o, wage{Name: name})
			return err
		},
		"other step": func(o *reprise.Orchestration, name string) error {
			return wageDue.Send(o, history.InstanceID(name), wage{})
		},
	} {
		t.Run(kind, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				names := mapOrder("Zoe", "Ann", "Bob")
				s := newWageOffice(reprise.JSON, func(o *reprise.Orchestration, _ int) error {
					for _, name := range names() {
						if err := errors.Join(pay(o, name), o.Sleep(time.Minute)); err != nil {
							return err
						}
					}
					return nil
				})
				if s.open(t, start, 1, reprisetest.MayPark()); s.host != "n1" {
					s.Crash() // or the worker would not replay
				}
				time.Sleep(3 * time.Minute) // simulated; the code runs again
				in, err := s.Client().Status(t.Context(), "wages")
				if err != nil || len(in.Causes) == 0 || in.Causes[0].Code != "other-order" || !strings.Contains(in.Parked, "#change-the-order-of-a-list") {
					t.Fatalf("parked for %q, with %+v: %v", in.Parked, in.Causes, err)
				}
				answer, err := s.Client().Why(t.Context(), "wages")
				text := fmt.Sprint(answer, answer.Advice, in.Parked)
				if err != nil || !strings.Contains(fmt.Sprint(answer.Advice), "sort the keys") || strings.Contains(text, "release that recorded") || strings.Contains(text, "a deployment") {
					t.Errorf("why: %s, %v", text, err)
				}
				if now, err := s.Client().Overview(t.Context()); err != nil || !slices.ContainsFunc(now.Troubles, func(t history.Trouble) bool { return t.Code == "other-order" }) {
					t.Errorf("now: %+v, %v", now.Troubles, err)
				}
			})
		})
	}
}
