package sharefetch

import "github.com/tidemark-io/tidemark/internal/node/storage/vfs"

// BeginCall implements vfs.Timed, so that a sendfile that hangs is noticed.
func (f *sharedFile) BeginCall(what string) int {
	if timed, ok := f.RangeFile.(vfs.Timed); ok {
		return timed.BeginCall(what)
	}
	return 0
}

// EndCall implements vfs.Timed.
func (f *sharedFile) EndCall(call int) {
	if timed, ok := f.RangeFile.(vfs.Timed); ok {
		timed.EndCall(call)
	}
}
