// Package suggest translates a command line that was rejected into one of ours. It knows Kafka's scripts, the commands
// and flags of rpk and kcat, and typos. A line that is valid as it stands never gets here.
//
// Invariants:
//
//   - Nothing runs on a guess. A typo, another name for a command that deletes records, and a value that may mean
//     something else here only get a suggestion.
//   - A line of kcat or of Kafka's scripts keeps that tool's defaults. "produce --like" and "consume --like" apply
//     those that depend on the input or the client file.
//   - A translated line is one that its command accepts, and carries every flag that was typed. If one flag has no
//     counterpart there is no line, because that flag may have limited what the command changes.
//   - There is no line either if it would mean something else than what was typed, or choose between two values.
//   - A line that may hold a password is not repeated, because errors end up in logs.
package suggest
