// Package porttoken passes the token of a node's port to the other programs of the same user.
//
// The node writes it to a private file that is named after the machine and the address of the port. A client looks for
// the file of the address at which its connection has really ended. So a name, a proxy or a tunnel that leads
// elsewhere gets no token. A token ends with its process, so a file that a crash has left gives no rights.
package porttoken
