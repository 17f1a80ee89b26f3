// Command batch indexes all documents of a customer, however many there are.
//
//	go run ./examples/batch
//
// An activity lists the documents page by page, and [reprise.Batch] runs another one for each, four at a time. One
// document is damaged. The batch tolerates that, and the program lists it afterwards.
//
// If a node dies, the batch goes on. main_test.go proves that each document is indexed once.
package main
