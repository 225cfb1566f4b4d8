package source

import (
	"fmt"
	"path/filepath"
	"strings"
)

// Kind is the kind of a place that can list effects or other lines.
type Kind int

// Kinds of places.
const (
	File Kind = iota
	Topic
	Database
)

// Place is where a source is.
type Place struct {
	Kind Kind
	// Name is the path of a file, the name of a topic, or the data source name of a
	// database.
	Name string
	// Driver is the name of the database's driver in database/sql.
	Driver string
}

// Locate parses "file:PATH", "topic:NAME", "sqlite:PATH" or "postgres://...". A path
// without a scheme is a file. SQLite files are opened for reading only.
func Locate(spec string) (Place, error) {
	scheme, rest, ok := strings.Cut(spec, ":")
	switch {
	case ok && scheme == "file":
		return Place{Kind: File, Name: rest}, nil
	case ok && scheme == "topic":
		return Place{Kind: Topic, Name: rest}, nil
	case ok && scheme == "sqlite":
		return Place{Kind: Database, Driver: "sqlite", Name: "file:" + rest + "?mode=ro"}, nil
	case ok && (scheme == "postgres" || scheme == "postgresql"):
		return Place{Kind: Database, Driver: "pgx", Name: spec}, nil
	case !ok || strings.HasPrefix(spec, ".") || strings.HasPrefix(spec, "/"):
		return Place{Kind: File, Name: spec}, nil
	}
	return Place{}, fmt.Errorf("source %q: it can be file:PATH, topic:NAME, sqlite:PATH or postgres://HOST/NAME", spec)
}

// Absolute returns a spec that names the same place from any working directory.
func Absolute(spec string) (string, error) {
	at, err := Locate(spec)
	switch {
	case err != nil:
		return "", err
	case at.Kind == File:
		path, err := filepath.Abs(at.Name)
		return "file:" + path, err
	case at.Driver == "sqlite":
		path, err := filepath.Abs(strings.TrimPrefix(spec, "sqlite:"))
		return "sqlite:" + path, err
	}
	return spec, nil
}
