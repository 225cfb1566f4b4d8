package config

// These flags mark the broker settings that can refuse a client, or forget its state, and say which value does that to
// a client that another cluster serves. "make docs" writes them into ops/mirror/needs, where a move compares them.
// Defaults and limits of the settings of topics and groups have none, because a move compares those settings themselves.
const (
	refusesIfLower    change = (iota + 1) << refusalShift
	refusesIfHigher          // a lower bound
	refusesIfOff             // a boolean
	refusesIfLacking         // a list without one of the elements
	refusesIfOther           // any other value
	refusesIfNarrowed        // any other value but the default, which refuses nobody

	refusalShift        = 4
	refusalMask  change = 7 << refusalShift
)
