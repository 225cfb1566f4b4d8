// Package packaging builds this machine's archive and packages and installs each as an
// administrator would. It checks that the service works, that the manual is there, that removing
// a package keeps the data, and that a server outside systemd survives its terminal or stops cleanly.
// It also checks the script behind "make test".
package packaging
