package evidence

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
	"github.com/tidemark-io/tidemark/internal/ops/durable"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// Names of the files.
const (
	ManifestFile   = "manifest.json"
	clusterFile    = "cluster.json"
	topicsFile     = "topics.ndjson"
	partitionsFile = "partitions.ndjson"
	groupsFile     = "groups.ndjson"
	producersFile  = "producers.ndjson"
	// SentFile and EffectsFile are copies of the ledgers.
	SentFile    = "sent.ndjson"
	EffectsFile = "effects.ndjson"
)

// ErrNotEmpty means that a directory is used already. An evidence is never overwritten.
var ErrNotEmpty = errors.New("the directory is not empty")

// Prepare creates a directory for an evidence, or accepts an empty one.
func Prepare(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err == nil && len(entries) > 0 {
		err = ErrNotEmpty
	}
	return err
}

// Save writes an evidence to a prepared directory, together with copies of the ledgers, by
// the names of their files. A ledger that cannot be read is listed as missing. Save returns
// the hash of the manifest, which stands for all files.
func Save(ctx context.Context, dir string, e *Evidence, ledgers map[string][]*source.Ledger) (string, error) {
	s := saver{dir: dir, files: map[string]string{}}
	s.file(clusterFile, func(w io.Writer) error { return indented(w, e.Cluster) })
	s.file(topicsFile, lines(e.Topics))
	s.file(partitionsFile, lines(e.Partitions))
	s.file(groupsFile, lines(e.Groups))
	s.file(producersFile, lines(e.Producers))
	for _, name := range []string{SentFile, EffectsFile} {
		if sources := ledgers[name]; len(sources) > 0 {
			var failed error // it does not concern the file
			s.file(name, func(w io.Writer) error {
				var err error
				failed, err = copyLedgers(ctx, w, sources)
				return err
			})
			if failed != nil {
				e.Manifest.miss("ledger "+name, failed)
			}
		}
	}
	e.Manifest.Files = s.files
	// The manifest comes last and as a whole, so a directory that has one is complete.
	var manifest bytes.Buffer
	if err := cmp.Or(s.err, indented(&manifest, e.Manifest)); err != nil {
		return "", err
	}
	sum := sha256.Sum256(manifest.Bytes())
	return hex.EncodeToString(sum[:]), durable.WriteFile(filepath.Join(dir, ManifestFile), manifest.Bytes(), 0o644)
}

// saver writes files until one fails.
type saver struct {
	dir   string
	files map[string]string
	err   error
}

// file creates a file, syncs it and notes its hash.
func (s *saver) file(name string, fill func(io.Writer) error) {
	if s.err != nil {
		return
	}
	f, err := os.OpenFile(filepath.Join(s.dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		s.err = err
		return
	}
	hash := sha256.New()
	w := bufio.NewWriterSize(io.MultiWriter(f, hash), 64<<10)
	s.err = cmp.Or(fill(w), w.Flush(), f.Sync(), f.Close())
	s.files[name] = hex.EncodeToString(hash.Sum(nil))
}

func indented(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// lines returns a function that writes one JSON object per line.
func lines[T any](all []T) func(io.Writer) error {
	return func(w io.Writer) error {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		for i := range all {
			if err := enc.Encode(&all[i]); err != nil {
				return err
			}
		}
		return nil
	}
}

// copyLedgers writes the lines of ledgers. failed is the error of a ledger, and err one of
// the file.
func copyLedgers(ctx context.Context, w io.Writer, sources []*source.Ledger) (failed, err error) {
	var line []byte
	for _, s := range sources {
		e := s.Read(ctx, func(e *ledger.Entry) error {
			line = e.AppendTo(line[:0])
			_, err = w.Write(line)
			return err
		})
		if err != nil {
			return nil, err
		}
		failed = errors.Join(failed, e)
	}
	return failed, nil
}

// ErrChanged means that a file is not the one that was saved.
var ErrChanged = errors.New("the file was changed after the evidence was taken")

// Load reads an evidence and checks the hashes of its files. Ledgers are only checked.
func Load(dir string) (*Evidence, error) {
	var e Evidence
	text, err := durable.ReadFile(filepath.Join(dir, ManifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s is not an evidence: it has no %s: %w", dir, ManifestFile, err)
	}
	if err == nil {
		err = json.Unmarshal(text, &e.Manifest)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, ManifestFile), err)
	}
	if e.Manifest.Format != Format {
		return nil, fmt.Errorf("%s has format %d, and this program reads %d", dir, e.Manifest.Format, Format)
	}
	for _, name := range []string{clusterFile, topicsFile, partitionsFile, groupsFile, producersFile, SentFile, EffectsFile} {
		want, listed := e.Manifest.Files[name]
		if !listed && isLedger(name) {
			continue
		}
		if err := e.load(filepath.Join(dir, name), name, want); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(dir, name), err)
		}
	}
	slices.SortFunc(e.Partitions, order)
	return &e, nil
}

func isLedger(name string) bool { return name == SentFile || name == EffectsFile }

func (e *Evidence) load(path, name, want string) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return ErrChanged // a pipe or a device may never end
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	hash := sha256.New()
	size, err := io.Copy(hash, f)
	if err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != want {
		return ErrChanged
	}
	dec := json.NewDecoder(bufio.NewReader(io.NewSectionReader(f, 0, size)))
	switch name {
	case clusterFile:
		return dec.Decode(&e.Cluster)
	case topicsFile:
		e.Topics, err = list[Topic](dec)
	case partitionsFile:
		e.Partitions, err = list[Partition](dec)
	case groupsFile:
		e.Groups, err = list[survey.View](dec)
	case producersFile:
		e.Producers, err = list[Producer](dec)
	}
	return err
}

func list[T any](dec *json.Decoder) ([]T, error) {
	var out []T
	for dec.More() {
		var v T
		if err := dec.Decode(&v); err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, nil
}
