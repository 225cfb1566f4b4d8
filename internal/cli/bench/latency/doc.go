// Package latency counts durations in a histogram of fixed size, for "tidemark bench" and for the
// project's benchmark. A quantile is never too low.
package latency
