// Package packaging builds this machine's archive and packages and installs each as an
// administrator would. It checks that the service works, that the manual is there, that removing
// a package keeps the data, and that a server outside systemd survives its terminal or stops cleanly.
// It also checks the script behind "make test".
//
// The tests of the container image need no container engine. They follow packaging/Dockerfile with this machine as
// the builder, and run the resulting files in namespaces of their own, as the image's user. The steps that compile
// are followed with "go build -n", which shows what each layer would hold.
package packaging
