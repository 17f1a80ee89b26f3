// Package ownmodule tells the types of the running program from those of its libraries.
package ownmodule
