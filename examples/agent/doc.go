// Command agent is a support agent for many tenants. It loops over a language model and tools,
// streams the answer to a browser, and asks a person before it refunds an order.
//
//	go run ./examples/agent
//
// Kill it in the middle of an answer, and start it again: the page ends with the right text, once.
// docs/develop/agents.md walks through it. The files:
//
//   - agent.go is the agent.
//   - shop.go has its tools.
//   - http.go and page.html are the web page and its three routes.
//   - main.go starts a node and the web server.
//   - The package model plays the provider: a mock of a model's API, and a client for it.
package main
