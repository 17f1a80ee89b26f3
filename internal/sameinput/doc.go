// Package sameinput tells a rewind whether two encoded inputs have the same value, even if their bytes differ.
package sameinput
