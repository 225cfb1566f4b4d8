package tlsconf

import (
	"bytes"
	"cmp"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// As in Kafka (PemParser), other text may surround the blocks of a PEM text, the number of dashes is free, and spaces
// may replace line breaks, because a value in a properties file is often a single line.
var (
	// pemMarker takes only one dash at its end, since the next marker may follow without a line break.
	pemMarker = regexp.MustCompile(`-+ ?(BEGIN|END)\s+([A-Z0-9][A-Z0-9\s]*?)\s*-`)
	// pemCipher matches the headers of OpenSSL's traditional encryption (RFC 1421).
	pemCipher = regexp.MustCompile(`Proc-Type:\s*4,ENCRYPTED\s*DEK-Info:\s*([\w-]+,[[:xdigit:]]+)`)
	pemHeader = regexp.MustCompile(`(?m)^.*:.*$`)
)

// block is one PEM block.
type block struct {
	kind   string
	der    []byte
	cipher string // the header DEK-Info, or ""
}

// pemBlocks returns the blocks of a text whose kind ends with suffix.
func pemBlocks(text, suffix string) ([]block, error) {
	if decoded, err := textfile.ReadAll("", strings.NewReader(text)); err == nil { // Windows may have saved it in UTF-16
		text = string(decoded)
	}
	markers := pemMarker.FindAllStringSubmatchIndex(text, 2*maxEntries+1)
	if len(markers) > 2*maxEntries {
		return nil, fmt.Errorf("has more than %d entries", maxEntries)
	}
	begins := func(marker []int) bool { return text[marker[2]:marker[3]] == "BEGIN" }
	var out []block
	for i, marker := range markers {
		b := block{kind: strings.Join(strings.Fields(text[marker[4]:marker[5]]), " ")}
		if !begins(marker) || !strings.HasSuffix(b.kind, suffix) {
			continue
		}
		if i+1 == len(markers) || begins(markers[i+1]) {
			return nil, fmt.Errorf("has a %s without its END line", strings.ToLower(suffix))
		}
		body := strings.TrimLeft(text[marker[1]:markers[i+1][0]], "-")
		if m := pemCipher.FindStringSubmatch(body); m != nil {
			b.cipher = m[1]
			body = strings.Replace(body, m[0], "", 1)
		}
		body = strings.Join(strings.Fields(pemHeader.ReplaceAllString(body, "")), "")
		var err error
		if b.der, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(body, "=")); err != nil {
			return nil, fmt.Errorf("has a %s that is not base64", strings.ToLower(suffix))
		}
		out = append(out, b)
	}
	return out, nil
}

func isPEM(data []byte) bool { return bytes.Contains(data, []byte("-BEGIN ")) }

// pemCertificates returns the certificates in a text. All of them count as trusted.
func pemCertificates(text string) (*contents, error) {
	blocks, err := pemBlocks(text, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	c := &contents{}
	for _, b := range blocks {
		var first asn1.RawValue
		purposes, _ := asn1.Unmarshal(b.der, &first) // add reports it
		if cert := c.add(first.FullBytes); cert != nil && allowsTLS(purposes) {
			c.trusted = append(c.trusted, cert)
		}
	}
	if len(c.certs) == 0 {
		return nil, cmp.Or(c.unreadable, errors.New("has no certificate (no BEGIN CERTIFICATE line)"))
	}
	return c, nil
}

// allowsTLS reads what OpenSSL appends to a TRUSTED CERTIFICATE: for what it is trusted, and for what it is not.
func allowsTLS(der []byte) bool {
	if len(der) == 0 {
		return true
	}
	var purposes struct {
		Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
		Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	if unmarshal(der, &purposes) != nil {
		return false
	}
	const server, client, anything = "1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"
	ofTLS := func(id asn1.ObjectIdentifier) bool {
		return slices.Contains([]string{server, client, anything}, id.String())
	}
	return !slices.ContainsFunc(purposes.Rejected, ofTLS) &&
		(len(purposes.Trusted) == 0 || slices.ContainsFunc(purposes.Trusted, ofTLS))
}

// pemKeys returns the private keys in a text.
func pemKeys(text string) ([]storedKey, error) {
	blocks, err := pemBlocks(text, "PRIVATE KEY")
	if err != nil {
		return nil, err
	}
	var keys []storedKey
	for _, b := range blocks {
		keys = append(keys, storedKey{der: b.der, pemCipher: b.cipher})
	}
	if len(keys) == 0 {
		return nil, errors.New("has no private key (no BEGIN PRIVATE KEY line)")
	}
	return keys, nil
}
