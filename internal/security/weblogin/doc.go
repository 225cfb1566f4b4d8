// Package weblogin has what the logins of the admin listener and of the console share: whether a
// request may carry credentials, whom it came from, and a limit on failed logins. It checks no
// credentials itself.
//
// A proxy is believed only if it runs on this machine. Anybody else could write its headers.
//
// A Limiter has one lock, and calls nothing while it holds it.
package weblogin
