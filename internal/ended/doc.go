// Package ended tells the sender of a start with a message what to do if the instance has ended.
package ended
