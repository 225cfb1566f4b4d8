//go:build !linux

package network

import (
	"errors"
	"syscall"

	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// Without Linux's sendfile every range is copied. choosePath never selects the
// functions below.
const sendfileSupported = false

type fileSend struct{}

func (f *fileSend) init(*sender)                   {}
func (f *fileSend) send(uintptr, wire.Range) error { return errors.ErrUnsupported }

type moreSend struct{}

func (m *moreSend) init()                                {}
func (m *moreSend) send(syscall.RawConn, [][]byte) error { return errors.ErrUnsupported }
