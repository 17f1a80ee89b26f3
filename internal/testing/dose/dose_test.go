package dose

import (
	"flag"
	"testing"
)

func TestSwitch(t *testing.T) {
	for value, want := range map[string]string{"": "quick", "0": "quick", "ci": "full", "1": "full", "hunt": "full"} {
		t.Setenv(Switch, value)
		ran := "quick"
		t.Run("slow", func(t *testing.T) {
			FullOnly(t, "it stands for a slow test")
			ran = "full"
		})
		if got := Of("quick", "full"); got != want || ran != want {
			t.Errorf("%s=%s: Of chose %s and FullOnly %s, want %s", Switch, value, got, ran, want)
		}
	}
}

func TestCILeavesOutProofs(t *testing.T) {
	for value, want := range map[string]bool{"": false, "ci": false, "1": true, "hunt": true} {
		t.Setenv(Switch, value)
		ran := false
		t.Run("proof", func(t *testing.T) {
			ProofOnly(t, "it stands for a test with processes")
			ran = true
		})
		if ran != want {
			t.Errorf("%s=%s: the proof has run: %v, want %v", Switch, value, ran, want)
		}
	}
}

func TestOnlyHuntsTakeNewSeeds(t *testing.T) {
	for value, want := range map[string]bool{"": false, "ci": false, "1": false, "hunt": true} {
		t.Setenv(Switch, value)
		if large, seed := Hunt(false, true), Seed(0); large != want || (seed != 0) != want {
			t.Errorf("%s=%s: the large dose is %v, and the seed %d", Switch, value, large, seed)
		}
	}
}

func TestOwnFlag(t *testing.T) {
	for argument, want := range map[string]bool{"-test.run=X": false, "-seed=1": true} {
		flags := flag.NewFlagSet("", flag.ContinueOnError)
		flags.String("test.run", "", "")
		flags.Int("seed", 1, "")
		if err := flags.Parse([]string{argument}); err != nil {
			t.Fatal(err)
		}
		if got := hasOwnFlag(flags); got != want {
			t.Errorf("%s: got %v, want %v", argument, got, want)
		}
	}
}
