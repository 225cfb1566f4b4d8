package types

// ProbePrefix begins the names by which our commands find out whether their user may describe every topic,
// group or transactional id. Nothing has such a name, and a node does not report it as denied.
const ProbePrefix = "tidemark-probe-"
