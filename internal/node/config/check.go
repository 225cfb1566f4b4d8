package config

// Checked is what "tidemark server --check" has learned from a dry run of the start.
type Checked struct {
	// Warnings are the warnings and errors that the start would log.
	Warnings []string
	// Untried names the parts of the start that the dry run had to leave out, and why.
	Untried []string
}
