// Package rows is what all tables of a partition share: keys, the [Store], long rows, and fields of values.
// It is pure, like package partition, which lists the tables.
//
// Every key begins with the partition and a [Table]. Keys of an instance's rows continue with its [Address]: slot,
// task hub and instance ID. So the instance is one range in each table. [Set] splits a long row in pieces, and [Read]
// joins them. A function whose name ends in Field writes or reads a field of a value, as the codec says.
//
// [Timer] and [OutboxMessage] are here because both instances and queues make them.
//
// Package partition has aliases of these types, so their exported methods are public API. Add functions instead.
package rows
