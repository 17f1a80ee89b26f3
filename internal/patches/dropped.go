package patches

// DroppedFields begins the marker for the fields that code has dropped from a message.
const DroppedFields = "reprise.dropped-fields: "

func init() {
	Table[DroppedFields] = Row{8, 0, "the code has read a message without some of its fields; their digests follow"}
}
