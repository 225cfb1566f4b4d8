// Package queuework runs the workers of the row queues, and measures them in the same way on every system. It
// imports no client library, because bench/rabbitclient uses it too.
package queuework
