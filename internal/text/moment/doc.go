// Package moment is the one grammar for times, durations and offsets that people type. It also has
// the one function that turns the timestamp of a record into an age.
//
// A time is a date with an optional time of day and zone, seconds or milliseconds since
// 1970, "now", or an age such as 90m. Without a zone it is in UTC, on every machine. What
// may mean two things, or is most likely a slip, is refused with the reason.
//
// Errors quote the text, and do not name the flag or field that it came from.
package moment
