"""The scenarios of the table in e2e/languages, which has the same code in Go."""
