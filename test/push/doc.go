// Package push tests "tidemark push" and "tidemark outbox" as processes, with a broker, and the
// examples in Python and Java that use them.
package push
