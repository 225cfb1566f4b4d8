package replay

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/durable"
)

// Format is the version of the file. Load refuses others.
const Format = 1

// Saved is the content of a file with a position.
type Saved struct {
	Format int `json:"format"`
	boundary.Boundary
	// Of says what the position is, for people.
	Of string `json:"of"`
	// Snapshot is the file to which the position belongs, nil if none was named.
	Snapshot *Snapshot `json:"snapshot,omitempty"`
}

// Snapshot identifies a file by its content.
type Snapshot struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256"`
}

// Identify reads a snapshot.
func Identify(path string) (*Snapshot, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return nil, err
	}
	return &Snapshot{filepath.Base(path), hex.EncodeToString(hash.Sum(nil))}, nil
}

// Save writes a position. It replaces the file as a whole, so that a crash leaves either the
// old position or the new one.
func Save(path string, s Saved) error {
	s.Format = Format
	s.Sort()
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(text, '\n'), 0o644)
}

// Load reads a file that Save has written.
func Load(path string) (Saved, error) {
	var s Saved
	text, err := durable.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err == nil && s.Format != Format {
		err = fmt.Errorf("format %d: this program reads format %d", s.Format, Format)
	}
	if err != nil {
		return s, fmt.Errorf("%s is not a saved position: %w", path, err)
	}
	return s, nil
}
