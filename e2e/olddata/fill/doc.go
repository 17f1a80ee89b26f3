// Command fill runs three nodes in the working directory, and gives them work of every kind. Then it
// writes the facts, prints "ready", and waits to be killed. The command add runs it.
package main
