package vfs

// Timed is a file whose calls are timed, so that a disk that hangs is noticed. Whoever uses its descriptor for a
// system call that can wait for the disk puts that call between BeginCall and EndCall.
type Timed interface {
	// BeginCall takes the name of the call, such as "a read", and returns the argument for EndCall.
	BeginCall(what string) (call int)
	EndCall(call int)
}

// BeginCall calls that method of f, if f is Timed.
func BeginCall(f File, what string) (call int) {
	if timed, ok := f.(Timed); ok {
		return timed.BeginCall(what)
	}
	return 0
}

// EndCall calls that method of f, if f is Timed.
func EndCall(f File, call int) {
	if timed, ok := f.(Timed); ok {
		timed.EndCall(call)
	}
}
