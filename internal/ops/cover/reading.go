package cover

import "slices"

// Reading is data together with what is missing from it.
type Reading[T any] struct {
	data T
	gaps Gaps
	read bool
}

// Of returns the reading of data that lacks gaps.
func Of[T any](data T, gaps ...Gap) Reading[T] {
	return Reading[T]{data: data, gaps: slices.Clone(gaps), read: true}
}

// Seen returns the data and its gaps, to show them or to build another reading on them.
func (r Reading[T]) Seen() (T, Gaps) { return r.data, r.Gaps() }

// Gaps returns what is missing.
func (r Reading[T]) Gaps() Gaps {
	if !r.read {
		return nothingRead()
	}
	return slices.Clone(r.gaps)
}

// Lacking returns the same data with further gaps.
func (r Reading[T]) Lacking(gaps ...Gap) Reading[T] {
	return Of(r.data, append(r.Gaps(), gaps...)...)
}

// Map derives new data from a reading, and keeps its gaps.
func Map[T, U any](r Reading[T], derive func(T) U) Reading[U] {
	return Of(derive(r.data), r.Gaps()...)
}

// Whole is data of which nothing is missing. A step that must not act on a
// partial view takes one as its argument. Only [Reading.Whole] makes one.
type Whole[T any] interface {
	// Data returns what was read.
	Data() T
	whole()
}

type whole[T any] struct{ data T }

func (w whole[T]) Data() T { return w.data }
func (whole[T]) whole()    {}

// Whole returns the data if the reading has no gaps. Otherwise it returns nil and the gaps.
func (r Reading[T]) Whole() (Whole[T], Gaps) {
	if gaps := r.Gaps(); len(gaps) > 0 {
		return nil, gaps
	}
	return whole[T]{r.data}, nil
}
