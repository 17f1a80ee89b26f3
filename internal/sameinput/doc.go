// Package sameinput tells a rewind or a replay whether two encoded inputs have the same value, even if their bytes differ.
package sameinput
