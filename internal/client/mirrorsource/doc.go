// Package mirrorsource is the client with which a broker reaches the source of a mirror. It reads a client file, and so
// has every kind of login that the commands have.
//
// It sends single requests to the broker at an address. It neither repeats them nor looks for leaders, because the
// caller has to know of every error and every new connection.
//
// Invariant: no error contains a secret.
//
// Locks: none. One goroutine uses a Client, and those of franz-go reach only its atomic fields.
package mirrorsource
