// Package suggest works out what somebody meant by a command line that has an unknown command or flag: one of Kafka's
// scripts with its flags, the verb of another tool, or a typo.
//
// Invariants:
//
//   - Nothing is run on a guess. The caller only prints a suggestion.
//   - A suggested line is one that its command accepts, and carries every flag that was typed. If one flag has no
//     counterpart there is no line, because that flag may have limited what the command changes.
//   - There is no line either if it would mean something else than what was typed, or choose between two values.
//   - A line that may hold a password is not repeated, because errors end up in logs.
package suggest
