// Package nearby keeps the way from a leader to its Go workers short. It says which workers are near, and moves
// workers to the nodes that have too few.
package nearby
