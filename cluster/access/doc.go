// Package access decides who may do what.
//
// Most programs only set cluster.Config.AccessFile. Use this package to apply the same rules
// in a server of your own.
//
//	control, err := access.Open(access.Config{File: "access.yaml", Node: "n1"})
//	ctx, admission, err := control.Admit(ctx, access.Call{
//		Credentials: access.Credentials{Token: token}, Method: "StartInstance",
//		Needs: api.Operator, TaskHub: "orders",
//	})
//	defer func() { admission.End(result, api.Subject{Instance: "order-42"}) }()
//
// The access file gives callers roles by task hub. It knows them by a token, a certificate, or the claims
// in a JWT of an OpenID Connect provider.
//
// A [Control] finds out who makes a call, refuses
// it if the caller lacks the role, and records it if it changes something. The gRPC server and the
// pages of the HTTP port ask the same Control. For the latter, [Web] has a wrapper for handlers, and
// the pages on which people sign in.
package access
