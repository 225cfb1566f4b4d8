package log

import "github.com/tidemark-io/tidemark/internal/node/storage/inventory"

// The names of partition directories are those that package inventory reads.
const (
	deleteSuffix = inventory.DeleteSuffix
	straySuffix  = inventory.StraySuffix
	futureSuffix = inventory.FutureSuffix
)

var (
	// ParseDirectoryName reads the name of a partition directory.
	ParseDirectoryName = inventory.ParseDirectoryName
	// IsStray reports whether a name is that of a partition directory that was set aside.
	IsStray = inventory.IsStray
	// IsRetired reports whether a name is that of a partition directory that was set aside or deleted.
	IsRetired = inventory.IsRetired

	retiredName = inventory.RetiredName
)
