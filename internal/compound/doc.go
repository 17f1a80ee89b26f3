// Package compound lets a library of this module make one call out of several activities, with one outcome.
package compound
