// Package lossoracle judges what the tools report about a group's lost records by what its consumers really processed.
// The soak (test/soak/oracle) and the simulator share it. It reads the commands' JSON into types of its own, as a
// user's script would, and shares no code with the monitor.
package lossoracle
